"""The parent of the job's processes, which kills them if the command is killed or frozen.

As a subreaper it adopts their orphans, so it still finds them all when the command is gone. It runs
as a script, and so imports nothing of the package.

Source: prctl(2) for PR_SET_CHILD_SUBREAPER, and proc_pid_stat(5).
"""

from __future__ import annotations

import collections
import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Container
from multiprocessing.connection import Connection
from typing import NamedTuple

_PR_SET_CHILD_SUBREAPER = 36


class Process(NamedTuple):
    """A running process."""

    pid: int
    group: int
    name: str


def become_subreaper() -> bool:
    """Makes this process adopt orphans. Returns whether `descendants` then finds them all."""
    try:
        import ctypes

        # A /proc of another PID namespace would name the wrong processes.
        return os.readlink("/proc/self") == str(os.getpid()) and not ctypes.CDLL(None).prctl(
            _PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0))
        )
    except (ImportError, AttributeError, OSError):
        return False


def descendants(root: int, without: Container[int] = ()) -> list[Process]:
    """Returns the running descendants, parents first, except ``without`` and those below them."""
    children = collections.defaultdict(list)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError, ValueError), open(f"/proc/{pid}/stat", "rb", 0) as file:
            name, _, rest = file.read().decode(errors="replace").partition("(")[2].rpartition(")")
            state, parent, group, *_, threads = rest.split()[:18]
            # A process whose first thread has ended looks like a zombie, but the others may run.
            if (state not in "ZX" or int(threads) > 1) and pid not in without:
                children[int(parent)].append(Process(pid, int(group), name))
    found = children.pop(root, [])
    for process in found:
        found += children.pop(process.pid, [])
    return found


class Group:
    """The program's own process group, which can be signalled even if /proc does not show it."""

    def __init__(self, number: int = 0) -> None:
        self._number = number

    def forget_if_ended(self) -> None:
        """Drops the number of an empty group. Call it often, because a stranger may get it next."""
        try:
            with contextlib.suppress(PermissionError):
                os.killpg(self._number, 0)
        except ProcessLookupError:
            self._number = 0

    def exists(self) -> bool:
        """Returns whether the group has a process."""
        self.forget_if_ended()
        return self._number > 0

    def added_to(self, found: list[Process]) -> list[Process]:
        """Returns these processes, and the group if it exists but none of them is in it."""
        if self.exists() and all(process.group != self._number for process in found):
            return [Process(self._number, self._number, "the process group"), *found]
        return found


def send_signal(processes: list[Process], number: int) -> None:
    """Signals the groups of these processes, which also reaches a child that was just forked."""
    for group in dict.fromkeys(process.group for process in processes):
        if group > 1 and group != os.getpgrp():
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(group, number)


def describe(processes: list[Process]) -> str:
    """Names the processes for the log."""
    text = ", ".join(f"{process.name} ({process.pid})" for process in processes[:10])
    return f"{text} and {len(processes) - 10} more" if processes[10:] else text or "the job"


def watch(orders: Connection, reports: Connection, clock: int) -> None:
    """Runs one job, and kills it at its deadline or when ``orders`` is closed.

    The first order is the program, its environment and a deadline. Each other is a new deadline.
    A report is a dict that updates the attributes of the command's `Job`.
    """

    def report(**news: object) -> None:
        with contextlib.suppress(BrokenPipeError):
            reports.send(news)

    def processes() -> list[Process]:
        return group.added_to(descendants(os.getpid()) if is_subreaper else [])

    def kill_when_due(deadline_s: float) -> None:
        with contextlib.suppress(EOFError):
            while (left_s := deadline_s - time.clock_gettime(clock)) > 0 or orders.poll():
                group.forget_if_ended()
                # The waits are short, because their timer stops while the machine sleeps.
                if orders.poll(max(0, min(left_s, 0.1))):
                    deadline_s = orders.recv()
        killed.extend(processes())
        send_signal(killed, signal.SIGKILL)
        while True:  # A process may have left its group just before the signal.
            time.sleep(0.05)
            send_signal(processes(), signal.SIGKILL)

    is_subreaper = become_subreaper()
    killed: list[Process] = []
    report()
    program, environment, deadline_s = orders.recv()
    if time.clock_gettime(clock) >= deadline_s:
        return report(has_ended=True, timed_out=True)
    try:
        child = subprocess.Popen(
            program,
            env=environment,
            close_fds=False,
            start_new_session=True,
            preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_SETMASK, ()),
        )
    except OSError as error:
        return report(has_ended=True, error=error)
    report(pid=child.pid)
    group = Group(child.pid)
    threading.Thread(target=kill_when_due, args=[deadline_s], daemon=True).start()
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, status = os.wait()
            if pid == child.pid and child.returncode is None:
                code = child.returncode = os.waitstatus_to_exitcode(status)
                report(exit_code=code if code >= 0 else 128 - code)
    while group.exists():
        time.sleep(0.02)
    report(has_ended=True, timed_out=bool(killed))
    if killed and sys.stderr:
        print(f"electionlab's watchdog sent SIGKILL to {describe(killed)}", file=sys.stderr)
    return None


if __name__ == "__main__":
    clock, reader, writer = map(int, sys.argv[1:])
    os.set_inheritable(reader, False)
    os.set_inheritable(writer, False)
    with contextlib.suppress(EOFError):  # The command has ended without leading.
        watch(Connection(reader), Connection(writer), clock)
