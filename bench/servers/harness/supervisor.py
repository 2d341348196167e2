"""A supervisor process that starts real servers, and kills them when its own parent exits.

`Processes` starts it as a script. It reads commands as JSON lines from its standard input, and
answers each with one line. When the caller exits for any reason, even kill -9, the input closes or
the parent process changes. The supervisor then kills every child and removes the temporary folder.
If the supervisor itself is killed, Linux kills the children (PR_SET_PDEATHSIG). The script imports
only the standard library.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import resource
import select
import shutil
import signal
import subprocess
import sys
import time
from typing import Any

_PR_SET_PDEATHSIG = 1
_POLL_S = 0.2


class Supervisor:
    """Starts, signals and stops child processes. Each JSON command calls one of the methods."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.parent = os.getppid()
        libc = ctypes.CDLL(None, use_errno=True)
        self._prctl = getattr(libc, "prctl", None)
        self._priority = _group_priority(self.parent)
        _set_group_priority(self._priority)

    def _before_exec(self) -> None:
        """Prepares a forked child before exec, so that it is killed if the supervisor dies.

        Running code after the fork is safe, because the supervisor has only one thread.
        """
        if self._prctl is not None:
            self._prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        # Exit if the supervisor has already died, which a parent id of 1 shows. The prctl call
        # above makes the kernel kill this child only if the supervisor dies after the call.
        if os.getppid() == 1:
            os._exit(1)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        _set_group_priority(self._priority)

    def start(self, name: str, argv: list[str], env: dict[str, str], log: str) -> dict[str, Any]:
        """Starts a program, and appends the program's output to the file ``log``."""
        old = self.processes.get(name)
        if old is not None and old.poll() is None:
            return {"error": f"{name} is already running"}
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND
        with open(os.open(log, flags, 0o600), "ab", buffering=0) as out:
            child = subprocess.Popen(
                argv,
                env=env,
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                # A new session keeps the terminal's Ctrl-C from reaching the child.
                start_new_session=True,
                preexec_fn=self._before_exec,
            )
        self.processes[name] = child
        return {"pid": child.pid}

    def signal(self, name: str, number: int) -> dict[str, Any]:
        """Sends a signal to a child, and returns the time at which the signal was sent.

        If the signal is SIGKILL, this method also waits for the child to exit.
        """
        child = self.processes.get(name)
        if child is None or child.poll() is not None:
            return {"error": f"{name} is not running"}
        wall_ns, mono_ns = time.time_ns(), time.monotonic_ns()
        child.send_signal(number)
        if number == signal.SIGKILL:
            child.wait()
        return {"wall_ns": wall_ns, "mono_ns": mono_ns}

    def state(self) -> dict[str, Any]:
        """Each child's exit code by name, or None if it is still running."""
        return {"codes": {name: child.poll() for name, child in self.processes.items()}}

    def end(self) -> None:
        """Kills all children, including paused ones, and removes the temporary folder."""
        for child in self.processes.values():
            with contextlib.suppress(OSError):
                child.kill()
        for child in self.processes.values():
            child.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def serve(self) -> None:
        """Answers commands from stdin until the parent process exits or closes the pipe."""
        buffered = b""
        while True:
            readable, _, _ = select.select([0], [], [], _POLL_S)
            # Check whether the parent has exited, which changes this process's parent id. The input
            # may not end when the parent exits, because a fork of the parent may keep the pipe
            # open.
            if os.getppid() != self.parent:
                return
            if not readable:
                continue
            data = os.read(0, 65536)
            if not data:
                return
            *lines, buffered = (buffered + data).split(b"\n")
            for line in lines:
                command = json.loads(line)
                do = command.pop("do")
                try:
                    answer = getattr(self, do)(**command)
                except OSError as error:
                    answer = {"error": f"{command.get('name', do)}: {error}"}
                os.write(1, json.dumps(answer).encode() + b"\n")


def _group_priority(pid: int) -> str:
    """Returns the nice value of a process's autogroup, or "" if the process has none.

    Linux schedules the processes of a session together, as an autogroup. In some containers,
    processes are in no autogroup.
    """
    with contextlib.suppress(OSError), open(f"/proc/{pid}/autogroup") as file:
        return "".join(file.read().split()[-1:])
    return ""


def _set_group_priority(priority: str) -> None:
    """Sets the nice value of this process's autogroup (Linux's scheduling group per session)."""
    if priority not in ("", "0"):
        with contextlib.suppress(OSError), open("/proc/self/autogroup", "w") as file:
            file.write(priority)


def main() -> None:
    """Serves commands until the caller exits, and then kills the children and cleans up."""
    for number in (signal.SIGINT, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(number, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    supervisor = Supervisor(sys.argv[1])
    try:
        with contextlib.suppress(BrokenPipeError):
            supervisor.serve()
    finally:
        supervisor.end()


if __name__ == "__main__":
    main()
