"""The command's side of the watchdog, through which it starts a job and learns of its end."""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import signal
import subprocess
import sys
import time

from . import _watchdog
from ._service import CLOCK, log, now_s
from ._watchdog import Group, Process


class Job:
    """A program and all its descendants. Create it before any thread, and `close` it.

    Attributes:
        pid: The id of the program's first process, or 0 before its start.
        exit_code: That process's exit code, or 128 plus its signal, once it has ended.
        error: Why the program could not be started.
        has_ended: Whether no process is left.
        timed_out: Whether the watchdog has killed the job at its deadline.
        has_watchdog: False if the watchdog has died before the job's end.
    """

    def __init__(self) -> None:
        self.pid = 0
        self.exit_code: int | None = None
        self.error: OSError | None = None
        self.has_ended = self.timed_out = False
        self.has_watchdog = True
        self._deadline_s = 0.0
        self._group = Group()
        # The command inherits the job if the watchdog is killed.
        self._is_subreaper = _watchdog.become_subreaper()
        #: The children of a shell that has replaced itself by the command are not the job's.
        self._others: set[int] = set()
        if self._is_subreaper:
            self._others = {process.pid for process in _watchdog.descendants(os.getpid())}
        elif os.uname().sysname == "Linux":
            log.warning("without /proc, ctypes or prctl, only the job's process group is followed")
        orders, self._orders = multiprocessing.Pipe(duplex=False)
        self._reports, reports = multiprocessing.Pipe(duplex=False)
        with open(_watchdog.__file__, "rb") as script, orders, reports:
            for file in (script, orders, reports):
                os.set_inheritable(file.fileno(), True)
            # With another name and session, it survives `pkill` of the command and a signal to
            # the command's group.
            command = [sys.executable, "-ISc", f"exec(open({script.fileno()}, 'rb').read())"]
            clock = time.CLOCK_MONOTONIC if CLOCK is None else CLOCK
            self._watchdog = subprocess.Popen(
                [*command, *map(str, (clock, orders.fileno(), reports.fileno()))],
                close_fds=False,
                start_new_session=True,
                # A service manager sends its signals to all processes.
                preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals()),
            )
        self._receive()

    def start(self, program: list[str], environment: dict[str, str], deadline_s: float) -> None:
        """Starts the program. The watchdog kills the job at this time on the clock `now_s`."""
        self._send((program, environment, deadline_s))
        self._receive()
        self._group = Group(self.pid)

    def set_deadline(self, deadline_s: float) -> None:
        """Moves the time at which the watchdog kills the job."""
        if deadline_s != self._deadline_s:
            self._deadline_s = deadline_s
            self._send(deadline_s)

    def is_running(self) -> bool:
        """Updates the attributes, and returns whether a process is left."""
        self._group.forget_if_ended()
        while self.has_watchdog and not self.has_ended and self._reports.poll():
            self._receive()
        return not self.has_ended if self.has_watchdog else bool(self.processes())

    def processes(self) -> list[Process]:
        """Returns the processes that are left."""
        if not self._is_subreaper:
            found = []
        elif self.has_watchdog:
            found = _watchdog.descendants(self._watchdog.pid)
        else:
            found = _watchdog.descendants(os.getpid(), without=self._others)
        return self._group.added_to(found)

    def stop(self, number: int) -> list[Process]:
        """Sends a signal to all processes, logs that, and returns them."""
        if processes := self.processes():
            _watchdog.send_signal(processes, number)
            log.warning("sent %s to %s", signal.Signals(number).name, _watchdog.describe(processes))
        return processes

    def kill(self, grace_s: float) -> None:
        """Sends SIGKILL until no process is left, for at most ``grace_s``."""
        self.stop(signal.SIGKILL)
        until_s = now_s() + grace_s
        while not self.wait(now_s() + 0.05):
            _watchdog.send_signal(left := self.processes(), signal.SIGKILL)
            if now_s() >= until_s:
                log.error("%s could not be killed; is it another user's?", _watchdog.describe(left))
                return

    def wait(self, until_s: float) -> bool:
        """Returns whether the job ends before this time."""
        while (is_running := self.is_running()) and now_s() < until_s:
            time.sleep(0.002)
        return not is_running

    def close(self) -> None:
        """Lets the watchdog kill what is left, and end."""
        self._orders.close()
        self._reports.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._watchdog.wait(1)

    def _send(self, order: object) -> None:
        with contextlib.suppress(BrokenPipeError):  # The next report tells why.
            self._orders.send(order)

    def _receive(self) -> None:
        try:
            vars(self).update(self._reports.recv())
        except EOFError:
            self.has_watchdog = False
