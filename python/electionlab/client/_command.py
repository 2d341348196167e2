"""The command that runs a program only while this copy leads.

It uses argparse, because the client's own package needs only the standard library.
"""

from __future__ import annotations

import argparse
import contextlib
import errno
import logging
import logging.handlers
import math
import os
import queue
import re
import shutil
import signal
import sys
from collections.abc import Iterator, Sequence

from ._election import Election, Leadership
from ._errors import ClosedError, ElectionError
from ._etcd import EtcdElection
from ._job import Job
from ._service import LongWait, log, now_s
from ._settings import seconds
from ._waiting import SLICE_S, Flag
from ._watchdog import describe, send_signal
from ._zookeeper import ZooKeeperElection

#: The exit codes. The last three are those of `timeout` and `env`.
NOT_ELECTED, LOST, FAILED, NOT_EXECUTABLE, NOT_FOUND = range(123, 128)
#: Signals within this time count as one, because `timeout` signals its child and then its group.
_SAME_SIGNAL_S = 0.1

_HELP = f"""\
The program gets the fencing token in ELECTIONLAB_TOKEN. This copy leads until
the program and all its descendants have ended. If the leadership is lost or the
program fails, they get SIGTERM and then SIGKILL.

SIGTERM is passed to the program first, and to the remaining processes when it
has ended. Ctrl-C is passed to all at once. A second such signal kills them.

Exit codes: the program's, or 128 plus the signal that ended the job, or:
  {NOT_ELECTED}  another copy leads, and --no-wait was given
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
        description="Run a program only while this copy of it is the elected leader.",
        epilog=_HELP,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    servers = parser.add_mutually_exclusive_group(required=True)
    for system in ("--etcd", "--zookeeper"):
        servers.add_argument(system, metavar="SERVERS", help="host:port, separated by commas")
    add = parser.add_argument
    add("path", metavar="PATH", help="the name of the election, such as /jobs/backup")
    add("--no-wait", action="store_true", help="exit instead of waiting if another copy leads")
    add(
        "--min-hold",
        type=float,
        default=0,
        metavar="SECONDS",
        help="lead for at least this long, so that a late copy with --no-wait skips the job",
    )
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
    known, unknown = parser.parse_known_args(words[:split])
    options, program = vars(known), words[split + 1 :]
    if not program:
        parser.error("the program is missing; write it after --")
    if unknown:
        # argparse would also print the values, and one of them may be a password.
        option = re.match(r"--[\w-]+|-\w", unknown[0])
        parser.error(f"unknown option {option[0]}" if option else "give only one PATH before --")
    if not hasattr(os, "killpg"):
        parser.error("this system has no process groups; use Linux, macOS or WSL")
    if options["user"] is not None:
        if "ELECTIONLAB_PASSWORD" not in os.environ:
            parser.error("--user needs the password in the variable ELECTIONLAB_PASSWORD")
        options["password"] = os.environ.pop("ELECTIONLAB_PASSWORD")
    etcd, zookeeper, no_wait, verbose = map(
        options.pop, ("etcd", "zookeeper", "no_wait", "verbose")
    )
    try:
        min_hold_s = seconds("--min-hold", options.pop("min_hold"), zero=True)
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
    supervisor = _Supervisor(election)
    with contextlib.closing(Job()) as job, _queued_logging():
        code = supervisor.run(job, program, 0 if no_wait else None, min_hold_s)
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


class _Supervisor:
    """Handles the signals, waits for the leadership, and keeps it until the job has ended."""

    def __init__(self, election: Election) -> None:
        self._election = election
        self._is_elected = False
        #: The signals that have not been passed on yet.
        self._signals: list[int] = []
        #: The signal that first asked the command to stop, and when it came.
        self._stop_signal, self._stop_s = 0, 0.0
        self._changed = Flag()
        self._stop_signals = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT)
        others = (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH)
        for number in (*self._stop_signals, *others):
            # The program inherits that a signal is ignored, as under nohup.
            if signal.getsignal(number) != signal.SIG_IGN:
                signal.signal(number, self._on_signal)
        signal.signal(signal.SIGCHLD, self._reap)

    def run(self, job: Job, program: list[str], timeout_s: float | None, min_hold_s: float) -> int:
        try:
            if not job.has_watchdog:
                raise ElectionError("the watchdog process did not start")
            with (
                self._election,
                self._election.lead(timeout_s) as leadership,
                leadership._ended.calling(self._changed.set),
            ):
                self._is_elected, until_s = True, now_s() + min_hold_s
                if not self._stop_signal:
                    code = self._run_job(job, program, leadership)
                    while job.pid and now_s() < until_s and not self._stop_signal:
                        if leadership.lost.wait(SLICE_S):
                            break
                    return code
        except ClosedError:
            pass
        except TimeoutError as error:
            log.info("%s", error)
            return NOT_ELECTED
        except ElectionError as error:
            log.error("%s", error)
            return FAILED
        return 128 + self._stop_signal

    def _on_signal(self, number: int, frame: object) -> None:
        if number in self._stop_signals or (number == signal.SIGHUP and not self._is_elected):
            if not self._stop_signal:
                self._stop_signal, self._stop_s = number, now_s()
                self._signals.append(number)
            elif now_s() > self._stop_s + _SAME_SIGNAL_S:
                self._signals.append(signal.SIGKILL)
            if not self._is_elected:
                self._election.close()
        elif self._is_elected:
            self._signals.append(number)
        self._changed.set()

    def _reap(self, number: int, frame: object) -> None:
        # As PID 1, the command also inherits orphans that are not the job's.
        with contextlib.suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
        self._changed.set()

    def _run_job(self, job: Job, program: list[str], leadership: Leadership) -> int:
        if leadership.lost:
            return LOST
        grace_s = leadership._grace_s
        environment = {**_given_environment(), "ELECTIONLAB_TOKEN": str(leadership.token)}
        try:
            job.start(program, environment, leadership._until_s + grace_s)
            code = self._supervise(job, leadership)
        finally:
            if job.is_running():
                # After any other loss, the next leader may be at work already.
                has_time = leadership.reason in (None, "expired")
                job.stop(signal.SIGTERM)
                if not job.wait(
                    min(now_s(), leadership._until_s) + (grace_s if has_time else 0.02)
                ):
                    job.kill(grace_s)
        if job.error is not None:
            hint = "; a script must begin with #!" if job.error.errno == errno.ENOEXEC else ""
            log.error("%s: %s%s", program[0], job.error.strerror, hint)
            return NOT_EXECUTABLE
        if leadership.lost or job.timed_out:
            return LOST
        if not job.has_watchdog:
            log.error("the watchdog process has ended, so the job cannot run")
            return FAILED
        return code

    def _supervise(self, job: Job, leadership: Leadership) -> int:
        """Passes signals on until the job or the leadership ends, and returns the job's code."""
        wait, got_sighup, was_killed = LongWait(), False, False
        rest_got_sigterm, kill_at_s = False, math.inf
        while job.is_running() and job.has_watchdog and not leadership.lost:
            job.set_deadline(leadership._until_s + leadership._grace_s)
            if now_s() >= kill_at_s and not was_killed:
                self._signals.append(signal.SIGKILL)
            while self._signals:
                number = self._signals.pop(0)
                if number == signal.SIGKILL:
                    job.stop(number)
                    was_killed = True
                elif number == signal.SIGTERM:
                    # Only the program gets it now, because a daemon stops its own workers.
                    if job.exit_code is None:
                        _forward(job, number)
                        log.warning("sent SIGTERM to the program (%d)", job.pid)
                        send_signal(job.processes(), signal.SIGCONT)
                elif number in self._stop_signals:
                    send_signal(job.stop(number), signal.SIGCONT)  # A stopped process cannot end.
                else:
                    got_sighup |= number == signal.SIGHUP
                    _forward(job, number)
            # A program that dies of SIGHUP has not taken it for a request to reload.
            if got_sighup and job.exit_code == 128 + signal.SIGHUP and not self._stop_signal:
                self._stop_signal = signal.SIGHUP
                job.stop(signal.SIGHUP)
            if job.exit_code is not None and not (rest_got_sigterm or was_killed):
                if has_failed := job.exit_code != 0 and not self._stop_signal:
                    # The workers of a dead daemon must not keep the next copy from leading.
                    kill_at_s = now_s() + leadership.ttl_s / 2
                if has_failed or self._stop_signal == signal.SIGTERM:
                    send_signal(job.stop(signal.SIGTERM), signal.SIGCONT)
                    rest_got_sigterm = True
            if was_killed:  # A process may have left its group just before the signal.
                send_signal(job.processes(), signal.SIGKILL)
            if (self._stop_signal or job.exit_code is not None) and (waited_s := wait.due_s()):
                left = describe(job.processes())
                log.warning("still leading, after waiting %.0f s for the end of %s", waited_s, left)
            self._changed.wait(min(SLICE_S, leadership.remaining_s))
            self._changed.clear()
        if was_killed:
            return job.exit_code or 128 + signal.SIGKILL
        # A program's 0 does not tell whether the signal has cut another process short.
        if self._stop_signal and not job.exit_code:
            log.warning("a signal came before the job's end, so its work may be incomplete")
            return 128 + self._stop_signal
        return job.exit_code or 0


def _given_environment() -> dict[str, str]:
    """Returns the environment with the LC_CTYPE that the command was started with, or none.

    In the C locale, Python sets that variable for itself (PEP 538), which would change how a job
    such as grep reads its input. Only /proc still has the original.
    """
    environment = dict(os.environ)
    with contextlib.suppress(OSError), open("/proc/self/environ", "rb") as file:
        given = re.search("(?:^|\0)LC_CTYPE=([^\0]*)", os.fsdecode(file.read()))
        environment.pop("LC_CTYPE", None)
        if given:
            environment["LC_CTYPE"] = given[1]
    return environment


def _forward(job: Job, number: int) -> None:
    """Passes a signal to the program alone, except for SIGWINCH, which all processes get."""
    if number == signal.SIGWINCH:
        send_signal(job.processes(), number)
    elif job.exit_code is None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(job.pid, number)
    else:
        log.warning("%s is ignored, because the program has ended", signal.Signals(number).name)
