"""The script for one client process that competes for leadership in a `Contest`.

The process runs for election, and then does simulated work for as long as it leads. It prints each
event as a JSON line, with a time from the monotonic clock that all processes share. SIGUSR1 makes
the process resign, and SIGTERM ends it.
"""

from __future__ import annotations

import http.client
import json
import logging
import re
import signal
import sys
import time
from typing import Any

from bench.servers.harness import etcd_client, zookeeper_auth
from bench.servers.recipes import flawed, kazoo_builtin
from electionlab._util.optional import require
from electionlab.client import EtcdElection, ZooKeeperElection

#: For each recipe, the service that it uses and its class.
RECIPES: dict[str, tuple[str, Any]] = {
    "etcd": ("etcd", EtcdElection),
    "zookeeper": ("zookeeper", ZooKeeperElection),
    "kazoo": ("zookeeper", kazoo_builtin.KazooElection),
    "unconditional_put": ("etcd", flawed.UnconditionalPut),
    "unread_renewal": ("etcd", flawed.UnreadRenewal),
    "ignored_vanishing": ("zookeeper", flawed.IgnoredVanishing),
}


def log(kind: str, *, at_ns: int | None = None, **fields: Any) -> None:
    """Prints an event as a JSON line. Its time is ``at_ns``, or the current time by default."""
    mono_ns = time.monotonic_ns() if at_ns is None else at_ns
    # Write the whole line in one call, so that output from the lease renewal thread cannot land in
    # the middle of it.
    sys.stdout.write(json.dumps({"mono_ns": mono_ns, "kind": kind, **fields}) + "\n")
    sys.stdout.flush()


def log_error(text: str, endpoints: list[str]) -> None:
    """Logs an error for the trace, which must hold no server's address and no user's name."""
    for number, endpoint in enumerate(endpoints, start=1):
        text = text.replace(endpoint.rpartition("://")[2], f"server {number}")
    log("error", error=re.sub(r" \(user=.*\)", "", text))


class WarningLogger(logging.Handler):
    """Logs each of the client's warnings as an error event."""

    def __init__(self, endpoints: list[str]) -> None:
        super().__init__(logging.WARNING)
        self._endpoints = endpoints

    def emit(self, record: logging.LogRecord) -> None:
        """Logs the record's message."""
        log_error(record.getMessage(), self._endpoints)


def log_lease_renewals() -> None:
    """Logs a renewal for each request that starts or renews an etcd lease, as soon as it is sent.

    The client reports a renewal only when it is confirmed. But etcd also counts one whose sender is
    killed before the reply arrives.
    """
    request = http.client.HTTPConnection.request

    def send_and_log(link: Any, method: str, url: str, *rest: Any) -> None:
        sent_ns = time.monotonic_ns()
        request(link, method, url, *rest)
        if url.endswith(("/lease/grant", "/lease/keepalive")):
            log("renews", at_ns=sent_ns)

    http.client.HTTPConnection.request = send_and_log  # type: ignore[assignment,method-assign]


def log_session_renewals() -> None:
    """Logs a renewal for each request in the ZooKeeper session that owns the contender's znode.

    Every request renews a session. That includes kazoo's pings, which the election never sees.
    """
    require("kazoo")
    from kazoo.protocol.connection import ConnectionHandler
    from kazoo.protocol.serialization import Create

    submit, owner = ConnectionHandler._submit, None

    def log_and_submit(connection: Any, request: Any, *rest: Any) -> None:
        nonlocal owner
        if isinstance(request, Create):
            owner = connection
        if connection is owner:
            log("renews")
        submit(connection, request, *rest)

    ConnectionHandler._submit = log_and_submit


def make_election(recipe: str, endpoints: list[str], path: str, name: str, ttl_s: float) -> Any:
    """Creates a recipe's election, with the credentials in the environment. It does not connect."""
    readers = {"etcd": etcd_client.arguments, "zookeeper": zookeeper_auth.arguments}
    # The other recipes read the environment themselves.
    login = readers[recipe](endpoints) if recipe in readers else {}
    return RECIPES[recipe][1](endpoints, path, name=name, ttl_s=ttl_s, **login)


def write(storage: str, name: str, token: int) -> bool:
    """Writes to the storage with a fencing token, and returns whether the write was accepted."""
    link = http.client.HTTPConnection(storage, timeout=5)
    body = {"name": name, "token": token, "sent_ns": time.monotonic_ns()}
    try:
        link.request("POST", "/", json.dumps(body))
        return link.getresponse().status == 200
    finally:
        link.close()


def work(plan: dict[str, Any], token: int) -> bool:
    """Does one round of the leader's work, and returns False if the storage refuses its write."""
    log("works")
    # Sleep to simulate work. The process has just checked that it leads, but it can lose leadership
    # during this sleep and will then still send the write below.
    time.sleep(plan["work_ms"] / 1e3)
    log("writes")
    try:
        if not write(plan["storage"], plan["name"], token):
            log("refused", token=token)
            return False
    except OSError as error:
        log("error", error=str(error))
    return True


def contend(plan: dict[str, Any]) -> None:
    """Competes for leadership in a loop, and writes to the storage while this process leads.

    The loop runs until the process receives SIGTERM.
    """
    requests: list[str] = []
    signal.signal(signal.SIGUSR1, lambda *_: requests.append("resign"))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    recipe, endpoints = plan["recipe"], plan["endpoints"]
    {"etcd": log_lease_renewals, "zookeeper": log_session_renewals}[RECIPES[recipe][0]]()
    logging.getLogger("electionlab.client").addHandler(WarningLogger(endpoints))
    election = make_election(recipe, endpoints, plan["path"], plan["name"], plan["ttl_s"])
    try:
        while True:
            log("waits")
            try:
                leadership = election.campaign()
                log("leads", token=leadership.token)
                while not leadership.lost.is_set() and not requests:
                    if not work(plan, leadership.token):
                        break
                rest_s = plan["rest_s"] if requests else 0
                log("resigns" if requests else "stops")
                requests.clear()
                election.resign()
            except Exception as error:
                # The client raises only before its first connection or if it is refused, but the
                # other recipes raise at every outage.
                log_error(f"{type(error).__name__} {error}".strip(), endpoints)
                rest_s = 0.1
            time.sleep(rest_s)
    finally:
        log("ends")
        election.close()


if __name__ == "__main__":
    contend(json.loads(sys.argv[1]))
