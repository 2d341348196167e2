"""A copy of a service, as a process that does what the harness tells it and reports what it sees.

It uses only the client's public interface. Commands and events are JSON lines on a socket, and each
command runs in a thread of its own. Times are those of the machine's monotonic clock.
"""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import itertools
import json
import logging
import os
import runpy
import select
import signal
import socket
import subprocess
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
#: The program under the command. It ignores SIGTERM, and keeps saying that it is alive.
PROGRAM = """
import os, signal, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
while True:
    print([os.getpid(), int(os.environ["ELECTIONLAB_TOKEN"]), time.monotonic()], flush=True)
    time.sleep(0.05)
"""
#: The shell pipelines around that program. In the second, it outlives the shell in its own session.
PIPELINES = ('yes | "$@"', 'yes | setsid -f "$@" &')


class StepError(Exception):
    """The service's own work has failed."""


def _resolve(host, *arguments, real=socket.getaddrinfo, **options) -> list:
    """Gives a name such as "m312.servers.test" the addresses of the proxy, in this order."""
    hosts = [host]
    if str(host).endswith(".servers.test"):
        hosts = [f"127.0.1.{member}" for member in host.partition(".")[0][1:]]
    return [address for each in hosts for address in real(each, *arguments, **options)]


class Service:
    def __init__(self, link: socket.socket) -> None:
        self._link, self._lock = link, threading.Lock()
        self._serials = itertools.count()
        self._pipelines = itertools.cycle(PIPELINES)
        self._for_handler: list = []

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

    def open(
        self, client: str, bug: str | None, data_key: str, style: str, **arguments: object
    ) -> None:
        if bug:
            importlib.import_module("bench.servers.client_faults.planted").BUGS[bug].plant()
        module, name = client.split(":")
        self.name, self.data_key, self.leadership = arguments["name"], data_key, None
        self.closing = threading.Event()
        self.failing_token = self.program = None
        self.election = getattr(importlib.import_module(module), name)(**arguments)
        self.style, self.arguments = style, arguments
        self.command: subprocess.Popen | None = None

    def connect(self) -> None:
        self.election.connect()

    def campaign(self, timeout_s: float | None = None, again: bool = False) -> None:
        while not self.closing.is_set():
            self.record("campaign")
            try:
                if self.style == "command":
                    self._run_command()
                elif self.style == "asyncio":
                    asyncio.run(self._lead_until_cancelled(timeout_s))
                else:
                    with (
                        self.election.lead(timeout_s) as leadership,
                        self._term(leadership) as leads,
                    ):
                        if self.style == "fork":
                            self._fork()
                        while leads():
                            leadership.lost.wait(0.1)
            except StepError:
                self.closing.wait(0.2)  # It pauses and goes on, as in the guide.
            except Exception as error:
                self.record("withdrew")
                # It was told to resign, but had just lost and was waiting again.
                if type(error).__name__ != "NotLeaderError":
                    raise
            if not again:
                return

    @contextlib.contextmanager
    def _term(self, leadership):
        """Records the start and the end of the work. Yields a function that asks if it leads."""
        self.leadership, token, believed = leadership, leadership.token, [None]

        def leads() -> bool:
            # The clock is read first. So however late this thread runs, the client still claimed
            # to lead at that time.
            now_s = time.monotonic()
            if leadership.lost.is_set():
                return False
            believed[0] = now_s
            if self.failing_token == token:
                raise StepError
            return True

        self.record("elected", t=time.monotonic(), token=token, stale=not leads())
        try:
            yield leads
        finally:
            self.record("lost", token=token, believed_s=believed[0], why=leadership.reason)

    async def _lead_until_cancelled(self, timeout_s: float | None) -> None:
        async with self.election.lead(timeout_s) as leadership:
            with self._term(leadership) as leads:
                while True:
                    await asyncio.sleep(0.1)
                    leads()

    def _fork(self) -> None:
        """Forks a child, which must not lead, and whose `close` must leave its parent alone."""
        if (pid := os.fork()) == 0:
            code = 2
            try:
                leads = not self.leadership.lost.is_set()
                self.election.close()
                code = int(leads)
            finally:
                os._exit(code)
        assert os.waitpid(pid, 0)[1] == 0, "a forked child led or failed"

    def _run_command(self) -> None:
        """Runs the client's command once. The term lasts for as long as its program lives."""
        given, system = (
            self.arguments,
            type(self.election).__name__.removesuffix("Election").lower(),
        )
        argv = [sys.executable, __file__, f"--{system}={','.join(given['endpoints'])}"]
        argv += [
            f"--{k.replace('_', '-')}={given[k]}" for k in ("name", "user", "ca_file") if k in given
        ]
        argv += [f"--ttl={given['ttl_s']}", given["path"], "--", "sh", "-c", next(self._pipelines)]
        argv += ["sh", sys.executable, "-ISc", PROGRAM]
        env = {**os.environ, "ELECTIONLAB_PASSWORD": given.get("password", "")}
        with subprocess.Popen(argv, 0, stdout=subprocess.PIPE, env=env) as self.command:
            if self.closing.is_set():
                self._stop("close")
            output, token = self.command.stdout, None
            if line := output.readline():
                pid, token, alive_s = json.loads(line)
                self.program = pid, token
                self.record("elected", t=alive_s, token=token, stale=False)
                while select.select([output], [], [], 0.05)[0] or os.path.exists(f"/proc/{pid}"):
                    if select.select([output], [], [], 0)[0]:
                        if not (line := output.readline()):
                            break
                        alive_s = json.loads(line)[2]
                self.program = None
                self.record("lost", token=token, believed_s=alive_s, why="ended", runs_on=True)
            else:
                self.record("withdrew")
        # It has lost, found no server, or got our signals. Only a job that ends itself may give 0.
        codes = [124, 125, 128 + signal.SIGTERM, 128 + signal.SIGKILL, -signal.SIGTERM]
        if token and self.failing_token == token:
            codes += [0, 128 + signal.SIGUSR1]
        assert self.command.returncode in codes, self.command.returncode

    def _stop(self, method: str) -> None:
        """Calls `resign` or `close` in the way of this contender's style."""
        if self.style == "command":
            command = self.command
            while command and command.poll() is None:
                command.terminate()  # The second signal kills the program.
                with contextlib.suppress(subprocess.TimeoutExpired):
                    command.wait(0.15)
        elif self.style == "signals":
            self._for_handler.append((getattr(self.election, method), handled := threading.Event()))
            # Python postpones the handler of a signal that comes just before a blocking read.
            while not handled.is_set():
                signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
                handled.wait(0.2)
        else:
            getattr(self.election, method)()

    def on_signal(self, number: int, frame: object) -> None:
        while self._for_handler:
            method, handled = self._for_handler.pop(0)
            method()
            handled.set()

    def put(self) -> None:
        """Writes with the latest leadership, even if that has ended and this copy waits again."""
        if leadership := self.leadership:
            value = f"{self.name} {leadership.token} {next(self._serials)}"
            began_s = time.monotonic()
            try:
                leadership.put(self.data_key, value.encode())
            except Exception as error:
                self.record("refused", value=value)
                # The interface announces this error if no write gets through for a whole TTL.
                is_due = time.monotonic() >= began_s + leadership.ttl_s
                if is_due and type(error).__name__ == "UnavailableError":
                    return
                raise
            self.record("acknowledged", value=value)

    def keep_writing(self) -> None:
        while not self.closing.wait(0.5):
            self.run("put")

    def leader(self) -> None:
        if leader := self.election.leader():
            self.record("saw_leader", name=leader.name, token=leader.token)

    def fail(self, token: int) -> None:
        """Lets the work with this token fail: the next step raises, or the program crashes."""
        self.failing_token = token
        if (program := self.program) and program[1] == token:
            with contextlib.suppress(ProcessLookupError):
                os.kill(program[0], signal.SIGUSR1)

    def resign(self) -> None:
        self.record("resign")
        self._stop("resign")

    def close(self) -> None:
        self.closing.set()
        self.record("close")
        self._stop("close")
        if self.command:
            self.command.wait()
        if self.style in ("command", "signals"):
            self.election.close()  # a handler does not wait for the end
        closed_s = time.monotonic()
        for _ in range(100):  # a thread may still be on its way out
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
        signal.signal(signal.SIGUSR1, service.on_signal)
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
    socket.getaddrinfo = _resolve
    if sys.argv[2:]:
        runpy.run_module("electionlab.client", run_name="__main__")
    main(sys.argv[1])
