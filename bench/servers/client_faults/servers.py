"""Real servers, what an operator can do to them, and their own record of what happened.

Nothing here goes through a proxy or uses the client under test. The record has these events:

- ``created``: a contender's key (``who``, ``key``, ``lease``), whose ``revision`` is its token.
- ``deleted``: that key (``who``, ``token``) went away at ``revision``.
- ``written``: any other key got a ``value`` at ``revision``.
- ``lease_ended``: a ``lease`` or session is gone.

On ZooKeeper a revision is a zxid.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import socket
import struct
import threading
import time
import zlib
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial

from bench.servers.etcd import EtcdCluster
from bench.servers.zookeeper import ZooKeeperEnsemble

LOGIN = {"user": "root", "password": "only-for-tests"}


class Record:
    """What the two systems share. `queue` holds the ``created`` events of the keys that exist."""

    def _start_recording(self, *observers: Callable[[], None]) -> None:
        self.events: list[dict] = []
        self.queue: dict[str, dict] = {}
        #: The leases and sessions that contenders were granted, with their passwords.
        self.leases: dict[int, bytes] = {}
        self._finish_event = threading.Event()
        self._observers = [threading.Thread(target=each, daemon=True) for each in observers]
        for thread in self._observers:
            thread.start()

    def finish(self) -> None:
        self._finish_event.set()
        for thread in self._observers:
            thread.join()

    def _record_put(self, t: float, revision: int, key: str, value: bytes, lease: int) -> None:
        event = {"t": t, "revision": revision, "key": key}
        if not lease:
            self.events.append({**event, "kind": "written", "value": value.decode()})
        elif key not in self.queue:
            self.queue[key] = {**event, "kind": "created", "who": value.decode(), "lease": lease}
            self.events.append(self.queue[key])

    def _record_deletion(self, t: float, revision: int, key: str) -> None:
        if created := self.queue.pop(key, None):
            event = {"t": t, "kind": "deleted", "revision": revision}
            self.events.append({**event, "who": created["who"], "token": created["revision"]})


class Etcd(EtcdCluster, Record):
    """Its record comes from a watch on each member, so the times in it are a little late."""

    client = "electionlab.client:EtcdElection"

    def _argv(self, node: int) -> list[str]:
        return [*super()._argv(node), "--bcrypt-cost", "4"]  # the default takes 0.1 s for a login

    @staticmethod
    def on_the_wire(key: str) -> bytes:
        return base64.b64encode(key.encode())

    def begin(self, login: bool) -> None:
        self._tokens: dict[int, str] = {}
        self._needs_login, self._lock, self.revision = False, threading.Lock(), 1
        if login:
            self._call("auth/user/add", name="root", password=LOGIN["password"])
            self._call("auth/role/add", name="root")
            self._call("auth/user/grant", user="root", role="root")
            self._call("auth/enable")
            self._needs_login = True
        watches = (partial(self._watch, member) for member in range(1, self.nodes + 1))
        self._start_recording(self._poll_leases, *watches)

    def finish(self) -> None:
        super().finish()
        assert self.revision >= self._newest_revision, "the record lacks some revisions"

    def _stream_replies(
        self, method: str, member: int, timeout_s: float, body: dict
    ) -> Iterator[dict]:
        headers = {}
        if self._needs_login and method != "auth/authenticate":
            if member not in self._tokens:
                login = {"name": "root", "password": LOGIN["password"]}
                self._tokens[member] = self._call("auth/authenticate", member, **login)["token"]
            headers["Authorization"] = self._tokens.get(member, "")
        link = http.client.HTTPConnection(self.endpoints[member - 1], timeout=timeout_s)
        try:
            link.request("POST", f"/v3/{method}", json.dumps(body), headers)
            with link.getresponse() as response:
                for reply in map(json.loads, response):
                    if reply.keys() & {"error", "code"} or reply.get("result", {}).get("canceled"):
                        if "auth" in str(reply) or "permission" in str(reply):
                            self._tokens.pop(member, None)
                        raise ConnectionError(reply)
                    yield reply
        except (http.client.HTTPException, ValueError) as error:
            raise ConnectionError(error) from error
        finally:
            link.close()

    def _call(self, method: str, member: int = 1, timeout_s: float = 10, **body: object) -> dict:
        for reply in list(self._stream_replies(method, member, timeout_s, body)):
            return reply
        raise ConnectionError("no reply")

    def _watch(self, member: int) -> None:
        while not self._finish_event.wait(0.05):
            everything = {"key": "AA==", "range_end": "AA==", "start_revision": self.revision + 1}
            with contextlib.suppress(OSError):
                for reply in self._stream_replies(
                    "watch", member, 2, {"create_request": everything}
                ):
                    self._record_watch_events(time.monotonic(), reply["result"].get("events", []))
                    if self._finish_event.is_set():
                        return

    def _record_watch_events(self, t: float, events: list[dict]) -> None:
        with self._lock:
            known = self.revision
            for event in events:
                kv = event["kv"]
                revision, key = int(kv["mod_revision"]), base64.b64decode(kv["key"]).decode()
                if revision <= known:
                    continue
                if revision > self.revision + 1:
                    raise ConnectionError("a revision was skipped")
                self.revision = revision
                if event.get("type") == "DELETE":
                    self._record_deletion(t, revision, key)
                else:
                    value = base64.b64decode(kv.get("value", ""))
                    self._record_put(t, revision, key, value, int(kv.get("lease", 0)))

    def _poll_leases(self) -> None:
        ended: set[int] = set()
        member = self._newest_revision = 1
        while not self._finish_event.wait(0.3):
            granted = set(self.leases) - ended
            try:
                self.probe(member)  # the list is read locally, so the member must be up to date
                alive = self._call("lease/leases", member, 1)
            except OSError:
                member = member % self.nodes + 1
                continue
            self._newest_revision = int(alive["header"].get("revision", 1))
            for lease in granted - {int(each["ID"]) for each in alive.get("leases", [])}:
                ended.add(lease)
                self.events.append({"t": time.monotonic(), "kind": "lease_ended", "lease": lease})

    def probe(self, member: int) -> None:
        """Raises OSError unless this member is part of a working majority."""
        self._call("kv/range", member, 0.5, key="AA==")

    def delete(self, key: str) -> bool:
        return "deleted" in self._call("kv/deleterange", key=self.on_the_wire(key).decode())

    def revoke(self, lease: int) -> bool:
        return bool(self._call("lease/revoke", ID=lease))

    def compact(self) -> bool:
        """Forgets all that has happened so far, as soon as it is in the record."""
        for _ in range(2):  # a watch may still start at the revision of the compaction
            revision = int(self._call("kv/put", key="AQ==")["header"]["revision"])
        while self.revision < revision and not self._finish_event.wait(0.005):
            pass
        try:
            return bool(self._call("kv/compaction", revision=revision))
        except ConnectionError as error:
            return "compacted" in str(error)  # another election has compacted even more


def _with_length(data: bytes) -> bytes:
    return struct.pack("!i", len(data)) + data


class _Fields:
    """Reads ZooKeeper's serialization, Jute."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, layout: str) -> tuple:
        values = struct.unpack_from("!" + layout, self.data, self.at)
        self.at += struct.calcsize("!" + layout)
        return values

    def text(self) -> bytes:
        return self.take(f"{max(0, *self.take('i'))}s")[0]


class ZooKeeper(ZooKeeperEnsemble, Record):
    """Its record comes from the members' transaction logs, as a watch would miss changes.

    A transaction counts once a majority has logged it. Its time is when the leader proposed it.
    """

    client = "electionlab.client:ZooKeeperElection"

    def __init__(self, nodes: int = 3, *, tick_ms: int = 200) -> None:
        # A member that is cut off serves its clients for 25 ticks, which outlasts their sessions.
        super().__init__(nodes, tick_ms=tick_ms, init_limit=100, sync_limit=25)

    def _prepare(self) -> list[dict[str, int]]:
        ports = super()._prepare()
        for path in self.processes.folder.glob("member*.cfg"):
            with path.open("a", encoding="utf-8") as file:
                file.write(f"maxSessionTimeout={max(60_000, 20 * self.tick_ms)}\n")
                file.write("preAllocSize=1024\ncommitLogCount=20000\n")
        return ports

    @staticmethod
    def on_the_wire(key: str) -> bytes:
        return key.encode()

    def begin(self, login: bool) -> None:
        self._start_recording(self._follow_logs)

    def _follow_logs(self) -> None:
        offsets: dict[str, int] = {}
        copies: Counter[int] = Counter()
        members = range(1, self.nodes + 1)
        folders = [f"{self.processes.folder}/data{member}/version-2/" for member in members]
        while not self._finish_event.wait(0.04):
            committed = {}
            for path in [f + name for f in folders for name in os.listdir(f) if name[:4] == "log."]:
                with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                    file.seek(offsets.get(path, 16))
                    while len(head := file.read(12)) == 12:
                        checksum, length = struct.unpack("!qi", head)
                        entry = file.read(length + 1)[:-1]
                        if not length or zlib.adler32(entry) != checksum:
                            break  # the end, or an entry that is being written
                        offsets[path] = file.tell()
                        (zxid,) = struct.unpack_from("!q", entry, 12)
                        copies[zxid] += 1
                        if copies[zxid] == self.nodes // 2 + 1:
                            committed[zxid] = _Fields(entry)
            for zxid, fields in sorted(committed.items()):
                session, wall_ms, opcode = fields.take("q12xqi")
                t = (wall_ms + 1) / 1e3 - time.time() + time.monotonic()
                self._record_transaction(t, zxid, session, opcode, fields)

    def _record_transaction(
        self, t: float, zxid: int, session: int, opcode: int, fields: _Fields
    ) -> None:
        if opcode in (1, 15):  # create
            key, value = fields.text().decode(), fields.text()
            for _ in range(*fields.take("i")):  # the access control list
                fields.take("i"), fields.text(), fields.text()
            self._record_put(t, zxid, key, value, session if fields.take("?")[0] else 0)
        elif opcode == 2:  # delete
            self._record_deletion(t, zxid, fields.text().decode())
        elif opcode == 5:  # setData
            self._record_put(t, zxid, fields.text().decode(), fields.text(), 0)
        elif opcode == 14:  # multi, which does nothing if any part is an error
            parts = [(*fields.take("i"), fields.text()) for _ in range(*fields.take("i"))]
            if all(part != -1 for part, _ in parts):
                for part, data in parts:
                    self._record_transaction(t, zxid, session, part, _Fields(data))
        elif opcode == -11:  # closeSession
            for key in [key for key, each in self.queue.items() if each["lease"] == session]:
                self._record_deletion(t, zxid, key)
            self.events.append({"t": t, "kind": "lease_ended", "lease": session})

    def _run_session(
        self, *requests: bytes, member: int = 1, session: int = 0, timeout_s: float = 10
    ) -> bool:
        """Opens or takes over a session, sends requests, and closes it. Did they all succeed?"""
        host, port = self.endpoints[member - 1].split(":")
        with socket.create_connection((host, port), timeout_s) as link, link.makefile("rb") as file:

            def ask(request: bytes) -> _Fields:
                link.sendall(_with_length(request))
                if not (reply := file.read(int.from_bytes(file.read(4), "big"))):
                    raise ConnectionError("no reply")
                return _Fields(reply)

            password = _with_length(self.leases.get(session, bytes(16)))
            if not ask(struct.pack("!iqiq", 0, 0, 10_000, session) + password).take("4xi")[0]:
                return False  # it has expired
            close = struct.pack("!ii", 9, -11)
            return not any([ask(each).take("12xi")[0] for each in (*requests, close)])  # noqa: C419

    def probe(self, member: int) -> None:
        """Raises OSError unless this member is part of a working majority."""
        self._run_session(member=member, timeout_s=0.5)

    def delete(self, key: str) -> bool:
        login = _with_length(b"digest") + _with_length("{user}:{password}".format(**LOGIN).encode())
        delete = struct.pack("!ii", 1, 2) + _with_length(key.encode()) + struct.pack("!i", -1)
        return self._run_session(struct.pack("!iii", -4, 100, 0) + login, delete)

    def revoke(self, lease: int) -> bool:
        return self._run_session(session=lease)

    def compact(self) -> bool:
        """ZooKeeper keeps no history for watches: what a client has missed is always gone."""
        return True
