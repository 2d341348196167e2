"""Bugs that election clients have had, as patches of the real client in a contender's process.

Each comes with the scenario that shows it, and with the promise that the judge must find broken.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from electionlab.client import ElectionError, Leader, _election, _etcd, _gateway, _kazoo

ENTRIES = (_etcd._EtcdEntry, _kazoo._ZooKeeperEntry)


@dataclass
class Bug:
    plant: Callable[[], None]
    promise: int
    #: A function of scenarios.py, and its arguments.
    scenario: str
    arguments: dict = field(default_factory=dict)
    long_ttl: bool = True
    systems: tuple[str, ...] = ("etcd", "zookeeper")
    styles: tuple[str, ...] = ()


BUGS: dict[str, Bug] = {}


def bug(promise: int, scenario: str, arguments: dict | None = None, **more: object) -> Callable:
    def register(plant: Callable[[], None]) -> None:
        BUGS[plant.__name__] = Bug(plant, promise, scenario, arguments or {}, **more)

    return register


def around(name: str, *owners: type) -> Callable:
    """Replaces a method by a function that is given the original method first."""

    def replace(new: Callable) -> None:
        for owner in owners:
            old = getattr(owner, name)
            setattr(owner, name, lambda *a, old=old, **k: new(old, *a, **k))

    return replace


def keep_renewing(entry) -> None:
    def renew() -> None:
        while True:
            with contextlib.suppress(ElectionError):
                entry.renew()
            time.sleep(entry.ttl_s / 8)

    entry.close = lambda: None
    threading.Thread(target=renew, daemon=True).start()


@bug(1, "no_fault")
def a_waiter_can_write() -> None:
    """The guard asks only whether the writer has a key, and not whether that is first."""
    newest = []

    @around("join", *ENTRIES)
    def join(join, entry):
        join(entry)
        newest[:] = [entry]

    _election.Leadership.put = lambda _, key, value: newest[0].put(key, value)


@bug(1, "late_write")
def only_the_client_guards_a_write() -> None:
    @around("_call", _etcd._EtcdEntry)
    def call(call, entry, path, body):
        guarded = any(each["target"] == "MOD" for each in body.get("compare", []))
        return call(entry, path, {**body, "compare": []} if guarded else body)

    @around("check", type(_kazoo.KazooClient().transaction()))
    def check(check, transaction, path, version):
        check(transaction, "/", version)


@bug(2, "disturb", {"how": "silence", "role": "leader", "ttls": 2.5}, long_ttl=False)
def a_leader_outlasts_its_lease() -> None:
    _election.SAFETY_MARGIN = -1.5


@bug(3, "remove", {"how": "delete", "role": "leader"})
def a_leader_ignores_that_its_key_is_gone() -> None:
    @around("_update", _election.Leadership)
    def update(update, leadership, end=None, **more):
        update(leadership, end if leadership._election._closed.is_set() else None, **more)


@bug(3, "remove", {"how": "delete", "role": "leader"})
def a_leader_looks_at_its_key_only_when_it_renews() -> None:
    @around("refresh", *ENTRIES)
    def refresh(refresh, entry):
        if entry.ahead:
            refresh(entry)


@bug(4, "no_fault", styles=("fork",), systems=("etcd",))
def a_forked_child_leads() -> None:
    _election.Leadership._pid = property(lambda _: os.getpid(), lambda *_: None)


@bug(3, "foreign_rival", long_ttl=False, systems=("zookeeper",))
def a_leader_ignores_a_rival() -> None:
    _kazoo.ZooKeeperService.rivals = lambda *_: ()


@bug(4, "lose_resignation", long_ttl=False)
def a_lost_resignation_leaves_a_key_that_is_renewed() -> None:
    @around("leave", *ENTRIES)
    def leave(leave, entry):
        try:
            leave(entry)
        except ElectionError:
            keep_renewing(entry)


@bug(4, "life_cycle", long_ttl=False)
def a_failed_campaign_leaves_a_key_that_is_renewed() -> None:
    @around("leave", *ENTRIES)
    def leave(leave, entry):
        (keep_renewing if entry.ahead else leave)(entry)


def _queue_in_etcd(counts: Callable[[dict], bool]) -> None:
    @around("queue", _etcd._EtcdService)
    def queue(queue, service, reply):
        keys = [k for k in reply.get("kvs", []) if k in queue(service, reply) or counts(k)]
        return sorted(keys, key=lambda key: int(key["create_revision"]))


def _queue_in_zookeeper(counts: Callable[[str], bool]) -> None:
    @around("queue", _kazoo.ZooKeeperService)
    def queue(queue, service, session, **more):
        [names] = session.call("", lambda zk: [zk.get_children_async(service.path)])
        others = {f"{service.path}/{n}": Leader(n, 1) for n in names or [] if counts(n)}
        own = queue(service, session, **more)
        return {path: other for path, other in others.items() if path not in own} | own


@bug(4, "neighbours", systems=("etcd",))
def the_prefix_lacks_its_slash() -> None:
    @around("__init__", _etcd._EtcdService)
    def init(init, service, *arguments):
        init(service, *arguments)
        ends = {"key": service.path, "range_end": service.path + "~"}
        service.key_range = {name: _gateway.encode(key) for name, key in ends.items()}

    _queue_in_etcd(lambda key: "lease" in key and _gateway.decode(key["key"]).count("/") == 2)


@bug(4, "neighbours")
def an_election_below_counts_as_a_contender() -> None:
    _queue_in_etcd(lambda key: "lease" in key)
    _queue_in_zookeeper(lambda name: len(name) != 32)


@bug(4, "neighbours")
def data_counts_as_a_contender() -> None:
    _queue_in_etcd(lambda key: "lease" not in key and "/f/" not in _gateway.decode(key["key"]))
    _queue_in_zookeeper(lambda name: len(name) == 32)


_FIRST_LOGIN = {"label": "auth/authenticate", "nth": 1, "after": False, "how": "silence"}


@bug(4, "lose_request", _FIRST_LOGIN, long_ttl=False, systems=("etcd",))
def a_failed_login_is_never_repeated() -> None:
    @around("_login", _gateway.Gateway)
    def login(login, gateway):
        try:
            return login(gateway)
        except ElectionError:
            _gateway.Gateway._login = lambda _: "-"
            raise


_LOST_REPLIES = {"how": "replies", "role": "waiter", "ttls": 3}


@bug(4, "disturb", _LOST_REPLIES, long_ttl=False, systems=("zookeeper",))
def reconnecting_keeps_an_unwanted_session_alive() -> None:
    _kazoo._Session.ending = lambda _: contextlib.nullcontext()


@bug(5, "no_fault")
def an_exit_leaves_a_thread() -> None:
    @around("close", _election.Election)
    def close(close, election):
        close(election)
        threading.Thread(target=threading.Event().wait, daemon=True).start()


@bug(5, "no_fault")
def an_exit_leaves_its_lease() -> None:
    def leave(entry) -> None:
        entry._call("kv/deleterange", {"key": _gateway.encode(entry._key)})

    _etcd._EtcdEntry.leave = leave

    @around("_stop", _kazoo._Session)
    def stop(stop, session):
        if session.link:
            session.link.send = lambda data: _kazoo.abort(session.link.socket) or 0
        stop(session)
