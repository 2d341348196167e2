"""The command that runs a program only while this copy leads.

It uses argparse, because the client's own package needs only the standard library.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import logging
import logging.handlers
import os
import queue
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence

from . import _watchdog
from ._election import Election, Leadership
from ._errors import ClosedError, ElectionError
from ._etcd import EtcdElection
from ._service import CLOCK, log, now_s
from ._waiting import SLICE_S, Flag
from ._zookeeper import ZooKeeperElection

#: The exit codes. The last three are those of `timeout` and `env`.
NOT_ELECTED, LOST, FAILED, NOT_EXECUTABLE, NOT_FOUND = range(123, 128)

_HELP = f"""\
The program gets the fencing token in ELECTIONLAB_TOKEN. If the leadership is
lost, its process group gets SIGTERM and then SIGKILL.

Exit codes: the program's, or 128 plus the signal that ended it, or:
  {NOT_ELECTED}  another copy leads, and --once was given
  {LOST}  the leadership was lost
  {FAILED}  the election failed
  {NOT_EXECUTABLE}  the program could not be started
  {NOT_FOUND}  the program was not found

Example:
  %(prog)s --etcd 127.0.0.1:2379 /jobs/backup -- ./backup.sh
"""


def _parser(prog: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog,
        usage="%(prog)s (--etcd | --zookeeper) SERVERS [OPTIONS] PATH -- PROGRAM...",
        description="Run a program only while this copy leads.",
        epilog=_HELP,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    servers = parser.add_mutually_exclusive_group(required=True)
    for system in ("--etcd", "--zookeeper"):
        servers.add_argument(system, metavar="SERVERS", help="host:port, separated by commas")
    add = parser.add_argument
    add("path", metavar="PATH", help="the name of the election, such as /jobs/backup")
    add("--once", action="store_true", help="exit instead of waiting if another copy leads")
    add(
        "--ttl",
        dest="ttl_s",
        type=float,
        default=10,
        metavar="SECONDS",
        help="the lease's TTL (default: 10)",
    )
    add("--name", help="this copy's name (default: the host's name and the process id)")
    add("--user", help="log in, with the password in ELECTIONLAB_PASSWORD")
    add("--ca-file", metavar="PEM", help="the authorities of the servers' certificates")
    add("--cert-file", metavar="PEM", help="this client's certificate")
    add("--key-file", metavar="PEM", help="the key of that certificate")
    add("--verbose", action="store_true", help="also log each change of leadership")
    return parser


def main(arguments: Sequence[str] | None = None, prog: str | None = None) -> int:
    """Runs the command, and returns its exit code."""
    words, parser = list(sys.argv[1:] if arguments is None else arguments), _parser(prog)
    split = words.index("--") if "--" in words else len(words)
    options, program = vars(parser.parse_args(words[:split])), words[split + 1 :]
    if not program:
        parser.error("the program is missing; write it after --")
    if not hasattr(os, "killpg"):
        parser.error("this system has no process groups; use Linux, macOS or WSL")
    if options["user"] is not None:
        if "ELECTIONLAB_PASSWORD" not in os.environ:
            parser.error("--user needs the password in the variable ELECTIONLAB_PASSWORD")
        options["password"] = os.environ.pop("ELECTIONLAB_PASSWORD")
    etcd, zookeeper, once, verbose = map(options.pop, ("etcd", "zookeeper", "once", "verbose"))
    try:
        kind = ZooKeeperElection if etcd is None else EtcdElection
        election = kind(etcd or zookeeper or "", **options)
    except (ValueError, ImportError) as error:
        parser.error(str(error))
    level = logging.INFO if verbose else logging.WARNING
    logging.basicConfig(level=level, format=f"{parser.prog}: %(message)s")
    # A standby must not find this out only when it is needed.
    if shutil.which(program[0]) is None:
        log.error("%s: no such executable program", program[0])
        return NOT_EXECUTABLE if os.path.exists(program[0]) else NOT_FOUND
    # If a standard stream is closed, no pipe or socket may get its number.
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        pass
    os.close(descriptor)
    with _queued_logging():
        code = _Supervisor(election).run(program, once=once)
    if code == 128 + signal.SIGINT:
        # A shell ends its loop after Ctrl-C only if the command has died of the signal.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.raise_signal(signal.SIGINT)
    return code


@contextlib.contextmanager
def _queued_logging() -> Iterator[None]:
    """Logs through a thread, so that no renewal waits for a pipe that the program has filled."""
    records: queue.SimpleQueue[logging.LogRecord] = queue.SimpleQueue()
    handlers = logging.root.handlers
    listener = logging.handlers.QueueListener(records, *handlers)
    listener.start()
    logging.root.handlers = [logging.handlers.QueueHandler(records)]
    try:
        yield
    finally:
        logging.root.handlers = handlers
        listener.stop()


@contextlib.contextmanager
def _watchdog_pipe() -> Iterator[int]:
    """Starts the watchdog, and yields the descriptor for its messages."""
    theirs, ours = os.pipe()
    clock = time.CLOCK_MONOTONIC if CLOCK is None else CLOCK
    # With another name and session, it survives `pkill` of the command and a signal to its group.
    command = [sys.executable, "-I", "-S", "-", str(theirs), str(clock)]
    with (
        open(_watchdog.__file__, "rb") as script,
        subprocess.Popen(
            command,
            stdin=script,
            pass_fds=[theirs],
            start_new_session=True,
            # A service manager sends its signals to all processes.
            preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals()),
        ),
    ):
        os.close(theirs)
        try:
            yield ours
        finally:
            os.close(ours)


class _Supervisor:
    """Waits for the leadership, and runs the program in a process group of its own."""

    def __init__(self, election: Election) -> None:
        self._election = election
        self._is_elected = False
        self._signals: list[int] = []
        self._changed = Flag()

    def run(self, program: list[str], *, once: bool) -> int:
        for name in ("HUP", "INT", "QUIT", "TERM", "USR1", "USR2", "WINCH"):
            # The program inherits that a signal is ignored, as under nohup.
            if signal.getsignal(number := signal.Signals[f"SIG{name}"]) != signal.SIG_IGN:
                signal.signal(number, self._on_signal)
        signal.signal(signal.SIGCHLD, lambda *_: self._changed.set())
        try:
            with (
                _watchdog_pipe() as watchdog,
                self._election,
                self._election.lead(timeout_s=0 if once else None) as leadership,
            ):
                self._is_elected = True
                if not self._signals:
                    return self._supervise(program, leadership, watchdog)
        except ClosedError:
            pass
        except TimeoutError as error:
            log.info("%s", error)
            return NOT_ELECTED
        except ElectionError as error:
            log.error("%s", error)
            return FAILED
        return 128 + self._signals[0]

    def _on_signal(self, number: int, frame: object) -> None:
        if self._is_elected:
            self._signals.append(number)
            self._changed.set()
        elif number not in (signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH):
            self._signals.append(number)
            self._election.close()

    def _supervise(self, program: list[str], leadership: Leadership, watchdog: int) -> int:
        grace_s = leadership._grace_s

        def tell_watchdog(group: int) -> None:
            os.write(watchdog, _watchdog.MESSAGE.pack(group, leadership._until_s + grace_s))

        if leadership.lost:
            return LOST
        try:
            child = subprocess.Popen(
                program,
                env={**os.environ, "ELECTIONLAB_TOKEN": str(leadership.token)},
                close_fds=False,
                start_new_session=True,
                # The child reports itself, in case the command is killed just after the fork.
                preexec_fn=lambda: tell_watchdog(os.getpid()),
            )
        except OSError as error:
            hint = "; a script must begin with #!" if error.errno == errno.ENOEXEC else ""
            log.error("%s: %s%s", program[0], error.strerror, hint)
            return NOT_EXECUTABLE
        try:
            with leadership._ended.calling(self._changed.set):
                while child.poll() is None and not leadership.lost:
                    tell_watchdog(child.pid)
                    self._forward_signals(child)
                    self._changed.wait(min(SLICE_S, leadership.remaining_s))
                    self._changed.clear()
            if leadership.lost:
                return LOST
            return child.returncode if child.returncode >= 0 else 128 - child.returncode
        except BrokenPipeError:
            log.error("the watchdog process has ended, so the program is stopped")
            return FAILED
        finally:
            # After any other loss, the next leader may be at work already.
            has_time = leadership.reason in (None, "expired")
            kill_at_s = min(now_s(), leadership._until_s) + (grace_s if has_time else 0.02)
            if not _end_session(child, signal.SIGTERM, kill_at_s):
                _end_session(child, signal.SIGKILL, now_s() + grace_s)
            if child.poll() is None:
                log.error("process %d could not be stopped; is it another user's?", child.pid)
            with contextlib.suppress(BrokenPipeError):
                tell_watchdog(0)

    def _forward_signals(self, child: subprocess.Popen[bytes]) -> None:
        while self._signals:
            number = self._signals.pop(0)
            # A terminal would have sent these to the whole group.
            to_group = number in (signal.SIGINT, signal.SIGQUIT, signal.SIGWINCH)
            with contextlib.suppress(ProcessLookupError, PermissionError):
                (os.killpg if to_group else os.kill)(child.pid, number)


def _end_session(child: subprocess.Popen[bytes], number: int, until_s: float) -> bool:
    """Sends a signal to the child's session, and returns whether it is empty in time."""
    exists = _watchdog.signal_session(child.pid, number)
    while exists and now_s() < until_s:
        time.sleep(0.002)
        child.poll()
        exists = _watchdog.signal_session(child.pid, 0)
    return not exists
