"""A copy of a service, as a process that does what the harness tells it and reports what it sees.

It uses only the client's public interface. Commands and events are JSON lines on a socket, and each
command runs in a thread of its own. Times are those of the machine's monotonic clock.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
import json
import logging
import socket
import sys
import threading
import time
import traceback

#: The errors that the interface announces for each call. Any other is reported as a crash.
EXPECTED = {
    "connect": {"UnavailableError"},
    "campaign": {"TimeoutError", "ClosedError"},
    "leader": {"UnavailableError"},
    "put": {"NotLeaderError", "ClosedError"},
}


class Service:
    def __init__(self, link: socket.socket) -> None:
        self._link, self._lock = link, threading.Lock()
        self._serials = itertools.count()

    def record(self, kind: str, **event: object) -> None:
        line = json.dumps({"t": time.monotonic(), "kind": kind, **event}) + "\n"
        with self._lock:
            self._link.sendall(line.encode())

    def run(self, do: str, number: int | None = None, **arguments: object) -> None:
        error = None
        try:
            getattr(self, do)(**arguments)
        except Exception as raised:
            error = type(raised).__name__
            if error not in EXPECTED.get(do, ()):
                self.record("crashed", call=do, error=traceback.format_exc(-3))
        if number is not None:
            self.record("done", number=number, call=do, error=error)

    def open(self, client: str, bug: str | None, data_key: str, **arguments: object) -> None:
        if bug:
            importlib.import_module("bench.servers.client_faults.planted").BUGS[bug].plant()
        module, name = client.split(":")
        self.name, self.data_key, self.leadership = arguments["name"], data_key, None
        self.closing = threading.Event()
        self.election = getattr(importlib.import_module(module), name)(
            on_stopped_leading=lambda ended: self.record("called_back", token=ended.token),
            **arguments,
        )

    def connect(self) -> None:
        self.election.connect()

    def campaign(self, timeout_s: float | None = None, again: bool = False) -> None:
        while not self.closing.is_set():
            self.record("campaign")
            with contextlib.ExitStack() as stack:
                try:
                    self.leadership = stack.enter_context(self.election.lead(timeout_s))
                except Exception as error:
                    self.record("withdrew")
                    # It was told to resign, but had just lost and was waiting again.
                    if type(error).__name__ != "NotLeaderError":
                        raise
                else:
                    self._lead(self.leadership)
            if not again:
                return

    def _lead(self, leadership) -> None:
        # The clock is read first. So however late this thread runs, the client still claimed to
        # lead at the time `believed_s`.
        believed_s, now_s = None, time.monotonic()
        self.record("elected", t=now_s, token=leadership.token, stale=leadership.lost.is_set())
        while not leadership.lost.is_set():
            believed_s = now_s
            leadership.lost.wait(0.1)
            now_s = time.monotonic()
        self.record("lost", token=leadership.token, believed_s=believed_s, why=leadership.reason)

    def put(self) -> None:
        """Writes with the latest leadership, even if that has ended and this copy waits again."""
        if leadership := self.leadership:
            value = f"{self.name} {leadership.token} {next(self._serials)}"
            try:
                leadership.put(self.data_key, value.encode())
            except Exception:
                self.record("refused", value=value)
                raise
            self.record("acknowledged", value=value)

    def keep_writing(self) -> None:
        while not self.closing.wait(0.5):
            self.run("put")

    def leader(self) -> None:
        if leader := self.election.leader():
            self.record("saw_leader", name=leader.name, token=leader.token)

    def resign(self) -> None:
        self.record("resign")
        self.election.resign()

    def close(self) -> None:
        self.closing.set()
        self.record("close")
        self.election.close()
        closed_s = time.monotonic()
        for _ in range(100):  # a callback's thread may still be on its way out
            threads = [t.name for t in threading.enumerate() if t.name != "service"]
            if not threads:
                break
            time.sleep(0.02)
        self.record("closed", t=closed_s, threads=threads)


class _Log(logging.Handler):
    """Puts the client's log into the history, for the person who reads it. The judge does not."""

    def __init__(self, service: Service) -> None:
        super().__init__()
        self.service = service

    def emit(self, record: logging.LogRecord) -> None:
        self.service.record("log", text=record.getMessage())


def main(address: str) -> None:
    threading.current_thread().name = "service"
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(address)
        service = Service(link)
        logging.basicConfig(handlers=[_Log(service)])
        logging.getLogger("electionlab.client").setLevel(logging.INFO)
        threading.excepthook = lambda died: service.record(
            "crashed", call=died.thread.name, error=traceback.format_exc(-3)
        )
        for line in link.makefile():
            command = json.loads(line)
            threading.Thread(
                target=service.run, kwargs=command, name="service", daemon=True
            ).start()


if __name__ == "__main__":
    main(sys.argv[1])
