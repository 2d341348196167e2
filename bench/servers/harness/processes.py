"""Child processes that run in their own temporary folder and are always cleaned up."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from types import TracebackType

    from typing_extensions import Self

_SUPERVISOR = Path(__file__).with_name("supervisor.py")
#: Child processes inherit only these environment variables. The user's HTTP proxy settings,
#: credentials and Java options therefore cannot affect the children.
_INHERITED_VARIABLES = ("PATH", "LANG", "LC_ALL", "TZ", "JAVA_HOME", "VIRTUAL_ENV")


class ServerError(RuntimeError):
    """A real server did not start or cannot be reached; the message says why."""


class Processes:
    """Starts and stops named child processes through a separate supervisor process.

    Leaving the ``with`` block kills all children and removes their folder. The supervisor does the
    same if this process is killed (see `bench.servers.harness.supervisor`). The methods are safe
    to call from several threads.

    Attributes:
        folder: Their temporary folder, mode 0700.
    """

    def __init__(self) -> None:
        # mkdtemp creates the folder with mode 0700, so other users cannot read it.
        self.folder = Path(tempfile.mkdtemp(prefix="electionlab-"))
        self._lock = threading.Lock()
        self._reservations = contextlib.ExitStack()
        self._supervisor = subprocess.Popen(
            [sys.executable, "-I", "-S", str(_SUPERVISOR), str(self.folder)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )

    def _ask(self, do: str, **command: Any) -> dict[str, Any]:
        with self._lock:
            if self._supervisor.stdin is None or self._supervisor.stdin.closed:
                raise ServerError("the servers have already been stopped")
            assert self._supervisor.stdout is not None
            try:
                self._supervisor.stdin.write(json.dumps({"do": do, **command}).encode() + b"\n")
                self._supervisor.stdin.flush()
                line = self._supervisor.stdout.readline()
            except BrokenPipeError:
                line = b""
        if not line:
            raise ServerError("the servers have stopped because their supervising process ended")
        answer: dict[str, Any] = json.loads(line)
        if "error" in answer:
            raise ServerError(answer["error"])
        return answer

    def start(self, name: str, argv: Sequence[str], *, env: Mapping[str, str] | None = None) -> int:
        """Starts a program, without a shell.

        Args:
            name: The name by which the other methods refer to it.
            argv: The program and its arguments.
            env: Environment variables, in addition to the few that it inherits.

        Returns:
            Its process id.

        Raises:
            ServerError: It cannot be started, or runs already.
        """
        inherited = {key: os.environ[key] for key in _INHERITED_VARIABLES if key in os.environ}
        answer = self._ask(
            "start",
            name=name,
            argv=[str(part) for part in argv],
            env={**inherited, **(env or {})},
            log=str(self.log(name)),
        )
        return int(answer["pid"])

    def reserve_ports(self, count: int) -> list[int]:
        """Returns free loopback ports, and reserves them until this object is closed.

        No other `Processes` object hands out a reserved port. The ports are below the ephemeral
        range, so the operating system never assigns one to an outgoing connection. A member that
        restarts therefore finds its port free.
        """
        ports: list[int] = []
        while len(ports) < count:
            address = ("127.0.0.1", 20_000 + secrets.randbelow(12_000))
            # Reserve the port number by keeping its UDP port bound. Other `Processes` objects then
            # fail to bind it and skip the number. Bind the TCP port only to test that it is free,
            # and release it for the server.
            with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
                try:
                    udp.bind(address)
                    tcp.bind(address)
                except OSError:
                    continue
                self._reservations.enter_context(udp.dup())
            ports.append(address[1])
        return ports

    def log(self, name: str) -> Path:
        """The file that receives a child's output."""
        return self.folder / f"{name}.log"

    def signal(self, name: str, number: int) -> dict[str, int]:
        """Sends a signal to a child. If the signal is SIGKILL, also waits for the child to exit.

        Returns:
            The time of the signal, as ``wall_ns`` and ``mono_ns``.

        Raises:
            ServerError: The child is not running.
        """
        return self._ask("signal", name=name, number=int(number))

    def kill(self, name: str) -> dict[str, int]:
        """Kills a child with SIGKILL, waits for it to exit, and returns the time of the signal."""
        return self.signal(name, signal.SIGKILL)

    def exit_codes(self) -> dict[str, int | None]:
        """Each child's exit code by name, or None if it is still running."""
        codes: dict[str, int | None] = self._ask("state")["codes"]
        return codes

    def close(self) -> None:
        """Kills all children and removes the folder. It is safe to call this more than once."""
        with self._lock:
            if self._supervisor.stdin is None or self._supervisor.stdin.closed:
                return
            with contextlib.suppress(BrokenPipeError):
                self._supervisor.stdin.close()
            try:
                self._supervisor.wait()
            except BaseException:
                # If Ctrl-C interrupts the wait, do not wait again, because the supervisor process
                # finishes the cleanup on its own. poll() reaps the supervisor if it has already
                # exited.
                self._supervisor.poll()
                raise
            finally:
                assert self._supervisor.stdout is not None
                self._supervisor.stdout.close()
                self._reservations.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def __del__(self) -> None:
        with contextlib.suppress(Exception):
            self.close()
