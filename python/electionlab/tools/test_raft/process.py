"""Runs one process of a program that may misbehave, and exchanges lines of JSON with it."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
import os
import re
import select
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec  # It reads and writes a line three times as fast as the standard library.

from electionlab import _core
from electionlab._util import system
from electionlab._util.untrusted import MAX_DEPTH, check_nesting, shown

#: The maximum size of one answer, in bytes.
MAX_LINE = 8_000_000
#: How many bytes a program may write to its standard error for one answer.
MAX_STDERR = 32_000_000
#: How often the memory is measured while an answer is overdue, in seconds.
_OVERDUE_MEMORY_CHECK_S = 0.1
#: How often it is measured otherwise. That takes a look at all processes of the machine.
_ROUTINE_MEMORY_CHECK_S = 1.0
#: The record of the answers may always take this much memory.
_MIN_RECORD_MB = 150
_CHUNK_BYTES = 65_536
_SHOWN_LINES = 25
_ADVICE = "print debugging output to stderr, because stdout is only for the answers"
_BRACES_TO_BRACKETS = bytes.maketrans(b"{}", b"[]")
_NOT_BRACKETS = bytes(set(range(256)) - set(b"[]{}"))

#: How many bytes of a request have been sent, and the output since then.
Begun = tuple[int, bytes]


class ProgramError(RuntimeError):
    """Raised if a program cannot be tested, because it misbehaves.

    The first line of the text is one sentence. The end of the program's standard error follows.

    Attributes:
        kind: "crash", "hang", "flood", "memory", "output" (an answer that breaks the line
            protocol), "start" or "build".
    """

    def __init__(self, kind: str, text: str) -> None:
        super().__init__(text)
        self.kind = kind

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.kind, str(self))


class LimitError(Exception):
    """Raised when a test has used up its time, or the memory for its record of the answers."""


@dataclasses.dataclass
class Limits:
    """The limits of one test, as `test_raft` describes them. They count from their first use."""

    timeout_s: float = 10.0
    memory_mb: int = 1000
    time_limit_s: float = math.inf

    @functools.cached_property
    def _start(self) -> tuple[float, int]:
        return time.monotonic(), system.used_memory()

    def check(self) -> None:
        """Raises `LimitError` if the time is up, or if the lab's own memory has grown too much."""
        started_s, memory = self._start
        if time.monotonic() > started_s + self.time_limit_s:
            raise LimitError(f"the time limit of {self.time_limit_s:g} s ended the test early")
        if system.used_memory() > memory + 1e6 * (most := max(self.memory_mb, _MIN_RECORD_MB)):
            raise LimitError(
                f"the test ended early, because the program's answers took more than {most} MB of "
                "the lab's memory; store and send less, or raise --memory (memory_mb in Python)"
            )


class Process:
    """A running program. After any error, it has ended, and so has everything that it started.

    Args:
        command: The program and its arguments.
        env: Environment variables to add.
        timeout_s: How long one answer may take, in real seconds.
        memory_mb: How much resident memory the process and its descendants may use together.

    Attributes:
        pipes: The non-blocking descriptors of its standard input, output and error.
        request: The last request, which errors quote.
        check_at: The value of `time.monotonic` after which `ask` measures the memory again.

    Raises:
        ProgramError: The program cannot be started.
    """

    def __init__(
        self,
        command: Sequence[str],
        env: Mapping[str, str] | None = None,
        timeout_s: float = 10.0,
        memory_mb: int = 1000,
    ) -> None:
        require_processes()
        try:
            self._family = system.ProcessFamily(command, {**os.environ, **(env or {})})
        except (OSError, ValueError) as error:
            why = _why_not_started(command[0], error)
            raise ProgramError("start", f"cannot start {shown(command[0])}: {why}") from None
        self._timeout_s, self._memory_mb = timeout_s, memory_mb
        self._stdin, self._stdout, self._stderr = self.pipes = tuple(self._family.pipes)
        self.check_at = time.monotonic() + _ROUTINE_MEMORY_CHECK_S
        self.request = self._stderr_tail = b""

    def ask(self, line: bytes, begun: Begun | None = None) -> dict[str, Any]:
        """Sends a request, which has no newline, and returns the JSON object of the answer.

        Args:
            line: The request.
            begun: What has been exchanged so far, if the caller has begun.

        Raises:
            ProgramError: The program misbehaves.
        """
        try:
            if self._family.is_closed:
                raise ValueError("the process has been closed")
            sent, output = begun or _core.exchange_at_once(self._stdin, self._stdout, line)
            if self.request and not sent and (late := _read_pipe(self._stdout)):
                raise self._extra_output_error(late)
            self.request = line
            if b"\n" not in output:
                output = self._wait_for_line((line + b"\n")[sent:], output)
            first, _, extra = output.partition(b"\n")
            answer = self._parse_answer(
                first
            )  # debugging output before the answer is the likelier fault
            if extra:
                raise self._extra_output_error(extra)
            if time.monotonic() > self.check_at:
                self._check_memory()
        except BaseException:
            self.close()
            raise
        return answer

    def close(self) -> None:
        """Kills the process and everything that it has started."""
        self._family.close()

    def take_prints(self) -> list[str]:
        """Returns the last lines that the process has written to stderr since the last call."""
        self._read_stderr()
        lines = self._stderr_tail.decode(errors="replace").splitlines()
        self._stderr_tail = b""
        kept = [shown(line.expandtabs(4), 300) for line in lines[-_SHOWN_LINES:]]
        return ["…", *kept] if len(lines) > len(kept) else kept

    def error(self, kind: str, sentence: str) -> ProgramError:
        """Ends the process, and returns an error that shows the end of its standard error."""
        self._family.kill()
        if not self._family.is_closed:
            self._read_stderr()
        self.close()
        return ProgramError(kind, sentence + _stderr_excerpt(self._stderr_tail))

    def _write(self, data: bytes) -> bytes:
        """Writes as much as the pipe takes, and returns the rest."""
        try:
            return data[os.write(self._stdin, data) :]
        except BlockingIOError:
            return data
        except BrokenPipeError:
            return b""  # the end of the output, or the time limit, tells what has happened

    def _read_stderr(self) -> int:
        data = _read_pipe(self._stderr)
        self._stderr_tail = (self._stderr_tail + data)[-_CHUNK_BYTES:]
        return len(data)

    def _wait_for_line(self, unsent: bytes, begun: bytes) -> bytes:
        """Sends the rest of the request, and returns the output as soon as it has a whole line."""
        output, stderr_bytes = bytearray(begun), 0
        deadline = time.monotonic() + self._timeout_s
        pipes = select.poll()
        pipes.register(self._stdout, select.POLLIN)
        pipes.register(self._stderr, select.POLLIN)
        if unsent:
            pipes.register(self._stdin, select.POLLOUT)
        new, code, check_at = begun, None, time.monotonic() + _OVERDUE_MEMORY_CHECK_S
        while b"\n" not in new:
            if len(output) > MAX_LINE:
                raise self._program_error(
                    "flood", f"wrote a line of more than {MAX_LINE / 1e6:g} MB"
                )
            if stderr_bytes > MAX_STDERR:
                raise self._program_error(
                    "flood", f"wrote more than {MAX_STDERR / 1e6:g} MB to stderr"
                )
            # The clock is read first, so that a pause of the lab itself is not taken for a hang.
            now = time.monotonic()
            if now > check_at:
                check_at = now + _OVERDUE_MEMORY_CHECK_S
                self._check_memory()
                code = self._family.first.poll()  # a child may keep the pipes open after a crash
            ready = dict(pipes.poll(1000 * _OVERDUE_MEMORY_CHECK_S))
            if self._stdin in ready and not (unsent := self._write(unsent)):
                pipes.unregister(self._stdin)
            if self._stderr in ready:
                stderr_bytes += (count := self._read_stderr())
                if not count:
                    pipes.unregister(self._stderr)
            new = _read_pipe(self._stdout) if self._stdout in ready else b""
            output += new
            if not new and (self._stdout in ready or code is not None):
                raise self._crash_error()
            if now > deadline and b"\n" not in new:
                raise self._hang_error(bytes(output))
        return bytes(output)

    def _check_memory(self) -> None:
        self.check_at = time.monotonic() + _ROUTINE_MEMORY_CHECK_S
        if self._family.used_memory() > self._memory_mb * 1_000_000:
            raise self._program_error("memory", f"used more than {self._memory_mb} MB of memory")

    def _parse_answer(self, line: bytes) -> dict[str, Any]:
        """Returns the JSON object in the line of the last answer, or raises ProgramError."""
        try:
            _check_nesting(line)
            answer = msgspec.json.decode(line)
        except (ValueError, msgspec.DecodeError, RecursionError) as error:
            why = _why_not_json(line, error) if line.lstrip().startswith(b'{"') else _ADVICE
        else:
            if type(answer) is dict:
                return answer
            why = _ADVICE
        raise self.error(
            "output",
            f"the program answered {_quote_line(self.request)} with a line that is not a JSON "
            f"object, '{_quote_line(line)}': {why}",
        )

    def _program_error(self, kind: str, what: str, advice: str = "") -> ProgramError:
        request = _quote_line(self.request)
        return self.error(kind, f"the program {what} when it was asked {request}{advice}")

    def _extra_output_error(self, extra: bytes) -> ProgramError:
        text = _quote_line(extra.partition(b"\n")[0])
        return self._program_error("output", f"wrote a second line, '{text}',", f": {_ADVICE}")

    def _hang_error(self, output: bytes) -> ProgramError:
        advice = "it may be in a loop or a deadlock, or it does not flush stdout after each line"
        if output:
            advice = f"it wrote '{_quote_line(output)}', but no newline"
        return self._program_error(
            "hang", f"gave no answer in {self._timeout_s:g} s", f": {advice}"
        )

    def _crash_error(self) -> ProgramError:
        # The output can end before the process does, which may still be writing to stderr.
        for _ in range(20):
            with contextlib.suppress(subprocess.TimeoutExpired):
                code = self._family.first.wait(_OVERDUE_MEMORY_CHECK_S)
                if code >= 0:
                    return self._program_error("crash", f"exited with code {code}")
                name = {s.value: s.name for s in signal.Signals}.get(-code, -code)
                return self._program_error("crash", f"was ended by the signal {name}")
            self._read_stderr()
        return self._program_error("crash", "closed its stdout")


def require_processes() -> None:
    """Raises ProgramError if programs cannot be tested on this system."""
    if system.WINDOWS:
        raise ProgramError(
            "start", "testing a program needs Linux or macOS, so on Windows run electionlab in WSL"
        )


def _why_not_started(program: str, error: Exception) -> str:
    if isinstance(error, FileNotFoundError) and os.path.isfile(program):
        if os.sep not in program:
            return f"it is not on the PATH; for the file in this folder, write ./{shown(program)}"
        return "the interpreter that its first line names does not exist"
    if isinstance(error, FileNotFoundError):
        return "there is no such program"
    if os.path.isdir(program):
        return "it is a folder"
    why = shown(getattr(error, "strerror", None) or error)
    if os.path.isfile(program):
        return f"it is not executable ({why}); put its interpreter first, as in: python my_node.py"
    return why


def _read_pipe(pipe: int) -> bytes:
    try:
        return os.read(pipe, _CHUNK_BYTES)
    except BlockingIOError:
        return b""


def line_of(request: dict[str, Any]) -> bytes:
    """Returns a request as JSON."""
    return msgspec.json.encode(request)


def _why_not_json(line: bytes, error: Exception) -> str:
    """Returns the decoder's message with the text at its position, which may be far in a line."""
    why = shown(error, 200)
    position = re.search(r"\(byte (\d+)\)", why)
    return f"{why} at '{_quote_line(line[int(position[1]) :][:30])}'" if position else why


def _check_nesting(line: bytes) -> None:
    """Limits the depth. The exact check is slow for a long log, so a rough one comes first."""
    brackets = line.translate(_BRACES_TO_BRACKETS, _NOT_BRACKETS)
    for _ in range(MAX_DEPTH // 2):
        if len(brackets) <= MAX_DEPTH:
            return
        brackets = brackets.replace(b"[]", b"")
    check_nesting(line)


def _quote_line(line: bytes) -> str:
    return shown(line.decode(errors="replace"), 200)


def _stderr_excerpt(stderr: bytes) -> str:
    """Returns the last lines of a program's standard error, to follow the sentence of an error."""
    lines = stderr.decode(errors="replace").rstrip().splitlines()
    if not lines:
        return ""
    # Go names the cause first, and then lists stacks that can be long.
    causes = [i for i, line in enumerate(lines) if re.match("panic: |fatal error: ", line)]
    first = max(0, min([len(lines) - _SHOWN_LINES, *causes[-1:]]))
    kept = [shown(line.expandtabs(4), 300) for line in lines[first : first + _SHOWN_LINES]]
    more = ["…"] if first + _SHOWN_LINES < len(lines) else []
    return "\n  ".join(["\nThe end of its stderr:", *kept, *more])
