"""The script for one client process that competes for leadership in a `Contest`.

The process runs for election, and then does simulated work for as long as it leads. It prints each
event as a JSON line, with a time from the monotonic clock that all processes share. SIGUSR1 makes
the process resign, and SIGTERM ends it.
"""

from __future__ import annotations

import http.client
import json
import logging
import signal
import sys
import time
from typing import Any


def log(kind: str, *, at_ns: int | None = None, **fields: Any) -> None:
    """Prints an event as a JSON line. Its time is ``at_ns``, or the current time by default."""
    mono_ns = time.monotonic_ns() if at_ns is None else at_ns
    # Write the whole line in one call, so that output from the lease renewal thread cannot land in
    # the middle of it.
    sys.stdout.write(json.dumps({"mono_ns": mono_ns, "kind": kind, **fields}) + "\n")
    sys.stdout.flush()


class KazooRenewalLogger(logging.Handler):
    """A logging handler that reports a session renewal whenever kazoo sends a ZooKeeper request.

    ZooKeeper renews a session on every request, not only on pings.
    """

    def emit(self, record: logging.LogRecord) -> None:
        """Logs a session renewal if kazoo's log record says that it is sending a request."""
        if str(record.msg).startswith("Sending request"):
            log("renews")


def make_election(plan: dict[str, Any]) -> Any:
    """Creates the etcd or ZooKeeper election client that ``plan["recipe"]`` names.

    The client is set up to log each renewal of its lease or session.
    """
    recipe, endpoints = plan["recipe"], plan["endpoints"]
    if recipe in ("zookeeper", "kazoo", "ignored_vanishing"):
        from electionlab.real.recipes import flawed
        from electionlab.real.recipes.kazoo_builtin import KazooElection
        from electionlab.real.recipes.zookeeper import ZooKeeperElection

        logger = logging.getLogger("kazoo.client")
        logger.addHandler(KazooRenewalLogger())
        # kazoo logs its pings at level 5, which is below DEBUG.
        logger.setLevel(5)
        logger.propagate = False
        zookeeper_recipes: dict[str, Any] = {
            "zookeeper": ZooKeeperElection,
            "kazoo": KazooElection,
            "ignored_vanishing": flawed.ignored_vanishing,
        }
        return zookeeper_recipes[recipe](endpoints, plan["path"], plan["name"], plan["ttl_s"])
    from electionlab.real.harness.etcd_client import Gateway
    from electionlab.real.recipes import flawed
    from electionlab.real.recipes.etcd import EtcdElection

    recipes: dict[str, Any] = {
        "etcd": EtcdElection,
        "unconditional_put": flawed.UnconditionalPut,
        "unread_renewal": flawed.UnreadRenewal,
    }

    class RenewalLogger(Gateway):
        def call(self, path: str, body: Any, *, timeout_s: float | None = None) -> dict[str, Any]:
            sent = time.monotonic_ns()
            answer = super().call(path, body, timeout_s=timeout_s)
            if path in ("lease/grant", "lease/keepalive"):
                log("renews", at_ns=sent)
            return answer

    gateway = RenewalLogger(endpoints, timeout_s=max(0.5, plan["ttl_s"] / 3))
    return recipes[recipe](gateway, plan["path"] + "/", plan["name"], int(plan["ttl_s"]))


def write(storage: str, name: str, token: int) -> bool:
    """Writes to the storage with a fencing token, and returns whether the write was accepted."""
    link = http.client.HTTPConnection(storage, timeout=5)
    body = {"name": name, "token": token, "sent_ns": time.monotonic_ns()}
    try:
        link.request("POST", "/", json.dumps(body))
        return link.getresponse().status == 200
    finally:
        link.close()


def describe(error: Exception, endpoints: list[str]) -> str:
    """Formats an error for the trace, with each server's address replaced by its number."""
    text = f"{type(error).__name__} {error}".strip()
    for number, endpoint in enumerate(endpoints, start=1):
        text = text.replace(endpoint, f"server {number}")
    return text


def contend(plan: dict[str, Any]) -> None:
    """Competes for leadership in a loop, and writes to the storage while this process leads.

    The loop runs until the process receives SIGTERM.
    """
    requests: list[str] = []
    signal.signal(signal.SIGUSR1, lambda *_: requests.append("resign"))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    election = make_election(plan)
    try:
        while True:
            log("waits")
            try:
                token = election.campaign()
            except Exception as error:
                # Start over, because the servers are unreachable or the session has expired.
                log("error", error=describe(error, plan["endpoints"]))
                election.abandon()
                time.sleep(0.1)
                continue
            log("leads", token=token, granted_s=getattr(election, "granted_s", None))
            while election.leads and "resign" not in requests:
                log("works")
                # Sleep to simulate work. The process has just checked that it leads, but it can
                # lose leadership during this sleep and will then still send the write below.
                time.sleep(plan["work_ms"] / 1e3)
                log("writes")
                try:
                    accepted = write(plan["storage"], plan["name"], token)
                except OSError as error:
                    log("error", error=str(error))
                    continue
                if not accepted:
                    log("refused", token=token)
                    election.abandon()
                    break
            if "resign" in requests:
                requests.clear()
                log("resigns")
                election.resign()
                log("stops")
                time.sleep(plan["rest_s"])
            else:
                log("stops")
    finally:
        log("ends")
        election.close()


if __name__ == "__main__":
    contend(json.loads(sys.argv[1]))
