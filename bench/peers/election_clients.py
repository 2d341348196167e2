"""`etcdctl elect` and kazoo's `Election` as contenders for bench/servers/client_faults.

Each is used as its documentation says. What is added to that is named in the class's docstring.
"""

from __future__ import annotations

import contextlib
import itertools
import logging
import queue
import signal
import subprocess
import threading
from collections.abc import Iterator

log = logging.getLogger(__name__)
#: Begins the log message about a program that has ended by itself.
EXITS = "exits: "
_numbers = itertools.count(1)


class Leadership:
    """A period in which a contender believes that it leads. Its token only numbers the periods."""

    def __init__(self) -> None:
        self.token, self.reason, self.lost = next(_numbers), None, threading.Event()

    def end(self, reason: str) -> None:
        """Ends it, unless it has ended."""
        self.reason = self.reason or reason
        self.lost.set()


class ClosedError(Exception):
    """The contender was closed while it waited."""


class _Peer:
    """Runs `_contend` in a thread until it resigns, and restarts it a second after a failure."""

    def __init__(self) -> None:
        self._won: queue.SimpleQueue[Leadership | None] = queue.SimpleQueue()
        self._leadership = Leadership()
        self._resigned = threading.Event()
        self._thread: threading.Thread | None = None

    def _contend(self) -> None:
        raise NotImplementedError

    def _interrupt(self) -> None:
        raise NotImplementedError

    def _supervise(self) -> None:
        while not self._resigned.is_set():
            try:
                self._contend()
            except Exception as error:
                log.warning("%s%s", EXITS, str(error) or type(error).__name__)
                self._leadership.end("exit")
                self._resigned.wait(1)

    def _elected(self) -> None:
        self._leadership = Leadership()
        self._won.put(self._leadership)

    def connect(self) -> None:
        """Does nothing, unless the client connects before it campaigns."""

    @contextlib.contextmanager
    def lead(self, _timeout_s: None = None) -> Iterator[Leadership]:
        if self._thread is None:
            self._resigned.clear()
            self._thread = threading.Thread(target=self._supervise, daemon=True)
            self._thread.start()
        if (leadership := self._won.get()) is None:
            raise ClosedError
        yield leadership
        if leadership.reason == "resigned":
            self._thread.join()
            self._thread = None

    def resign(self) -> None:
        self._resigned.set()
        self._interrupt()
        self._leadership.end("resigned")

    def close(self) -> None:
        self.resign()
        self._won.put(None)


class Etcdctl(_Peer):
    """It leads from when it prints its key until it exits, and SIGINT makes it resign.

    Added: it is started again after it has failed, as a service manager would do.
    """

    def __init__(self, endpoints: list[str], path: str, name: str, **_: object) -> None:
        super().__init__()
        # With setpriv, etcdctl cannot outlive this process.
        self._argv = ["setpriv", "--pdeathsig=KILL", "etcdctl", "elect", path, name]
        self._argv.append(f"--endpoints={','.join(endpoints)}")
        self._name = name
        self._process: subprocess.Popen | None = None

    def _contend(self) -> None:
        line = ""
        with subprocess.Popen(
            self._argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as self._process:
            for line in map(str.strip, self._process.stdout):
                if line == self._name:
                    self._elected()
        if self._process.returncode:
            raise RuntimeError(line.removeprefix("Error: "))

    def _interrupt(self) -> None:
        if self._process:
            self._process.send_signal(signal.SIGINT)


class Kazoo(_Peer):
    """It leads while `Election.run` calls its function, and resigns by returning from that.

    Added: the state listener that kazoo's "Basic Usage" asks for. The leader pauses while it is
    SUSPENDED, goes on if it is CONNECTED again, and runs for election again after LOST. Also, it
    tries to connect every second, because by default the pause doubles until it is an hour.
    """

    def __init__(self, endpoints: list[str], path: str, name: str, ttl_s: int, **_: object) -> None:
        from kazoo.client import KazooClient

        super().__init__()
        self._path, self._name = path, name
        self._changed = threading.Condition()
        self._state, self._holds_lock = "LOST", False
        retry = {"max_tries": -1, "max_delay": 1}
        self._client = KazooClient(",".join(endpoints), timeout=ttl_s, connection_retry=retry)
        self._client.add_listener(self._listen)

    def connect(self) -> None:
        """Starts the session."""
        self._client.start()

    def _listen(self, state: str) -> None:
        with self._changed:
            self._state = state
            if state != "CONNECTED":
                self._leadership.end(state)
            elif self._holds_lock:
                self._elected()
            if state == "LOST":
                self._holds_lock = False
                self._changed.notify()

    def _work(self) -> None:
        with self._changed:
            self._holds_lock = self._state != "LOST"
            if self._state == "CONNECTED":
                self._elected()
            self._changed.wait_for(lambda: self._resigned.is_set() or not self._holds_lock)
            self._holds_lock = False

    def _contend(self) -> None:
        self._client.Election(self._path, self._name).run(self._work)

    def _interrupt(self) -> None:
        with self._changed:
            self._changed.notify()

    def close(self) -> None:
        """Resigns and ends the session."""
        super().close()
        self._client.stop()
        self._client.close()
