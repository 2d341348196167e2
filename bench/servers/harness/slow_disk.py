"""Runs a program and delays or stalls its fsync calls, without needing root privileges.

    python slow_disk.py DELAY_FILE SUFFIX PROGRAM [ARGUMENT ...]

The script installs a seccomp filter and then becomes the program, which keeps its process id. The
filter hands every fsync and fdatasync to a forked supervisor (see seccomp_unotify(2)). If the
file's name ends with SUFFIX, the supervisor waits for the milliseconds in DELAY_FILE. It then
reports success without syncing, so the speed of the real disk does not matter.

Unlike LD_PRELOAD, this also works for Go programs, which bypass the C library. It needs Linux 5.0
on x86-64 or ARM64, and it imports only the standard library.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import select
import signal
import struct
import sys
import time
from pathlib import Path

#: For each CPU architecture, the kernel's AUDIT_ARCH constant and the system call numbers of
#: seccomp, fsync and fdatasync.
_SYSCALL_NUMBERS = {"x86_64": (0xC000003E, 317, 74, 75), "aarch64": (0xC00000B7, 277, 82, 83)}
_PR_SET_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER = 38, 1, 8
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _NOTIFY = 0x7FFF0000, 0x7FC00000
_RECEIVE, _SEND = 0xC0502100, 0xC0182101
#: The fields that are read from the kernel's struct seccomp_notif: the notification id, the calling
#: thread's id, and the system call's first argument (the file descriptor).
_NOTIFICATION = struct.Struct("=QI20xQ40x")
#: The time in seconds between two reads of the file that holds the fsync delay. The file is read
#: repeatedly so that a new delay also applies to fsync calls that are already waiting.
_POLL_S = 0.02


def set_delay(path: Path, delay_ms: float) -> None:
    """Atomically writes a new sync delay to the file that the supervisor process reads.

    The new delay also applies to syncs that are already waiting.
    """
    draft = path.with_suffix(".new")
    draft.write_text(str(delay_ms))
    draft.replace(path)


def _intercept_syncs() -> int:
    """Installs a seccomp filter that intercepts this process's fsync and fdatasync calls.

    Returns the file descriptor on which the kernel reports the intercepted calls.
    """
    system = os.uname()
    if system.sysname != "Linux" or system.machine not in _SYSCALL_NUMBERS:
        sys.exit(f"write_delay_ms needs Linux on {' or '.join(_SYSCALL_NUMBERS)}")
    architecture, seccomp, fsync, fdatasync = _SYSCALL_NUMBERS[system.machine]
    # This BPF program intercepts fsync and fdatasync, and allows all other system calls. Each
    # instruction is (operation, skip_if_true, skip_if_false, operand). The two skip values say how
    # many instructions to skip.
    program = [
        (_LOAD, 0, 0, 4),
        (_JUMP_IF_EQUAL, 0, 3, architecture),
        (_LOAD, 0, 0, 0),
        (_JUMP_IF_EQUAL, 2, 0, fsync),
        (_JUMP_IF_EQUAL, 1, 0, fdatasync),
        (_RETURN, 0, 0, _ALLOW),
        (_RETURN, 0, 0, _NOTIFY),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in program))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(*map(ctypes.c_long, (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    listener = libc.syscall(*map(ctypes.c_long, (seccomp, _SET_MODE_FILTER, _NEW_LISTENER)), header)
    if listener < 0:
        sys.exit(f"write_delay_ms needs seccomp notifications: {os.strerror(ctypes.get_errno())}")
    return int(listener)


def _supervise(listener: int, lifeline: int, delay_file: Path, suffix: str) -> None:
    """Answers each intercepted fsync call after the configured delay, until the program exits.

    ``lifeline`` is the read end of a pipe. The program holds the write end, so the pipe closes when
    the program exits.
    """
    import fcntl

    def finish(call: int) -> None:
        # If a signal has interrupted the fsync call, the kernel reports ENOENT here. Ignore that
        # error, because the call no longer needs an answer.
        with contextlib.suppress(FileNotFoundError):
            fcntl.ioctl(listener, _SEND, struct.pack("=Q16x", call))

    waiting: list[tuple[float, int]] = []
    while True:
        timeout = None
        if waiting:
            left = waiting[0][0] + float(delay_file.read_text()) / 1e3 - time.monotonic()
            if left <= 0:
                finish(waiting.pop(0)[1])
                continue
            timeout = min(left, _POLL_S)
        ready, _, _ = select.select([listener, lifeline], [], [], timeout)
        if lifeline in ready:
            return
        if ready:
            notification = bytearray(_NOTIFICATION.size)
            with contextlib.suppress(FileNotFoundError):
                fcntl.ioctl(listener, _RECEIVE, notification)
                call, thread, descriptor = _NOTIFICATION.unpack(notification)
                if os.path.realpath(f"/proc/{thread}/fd/{descriptor}").endswith(suffix):
                    waiting.append((time.monotonic(), call))
                else:
                    finish(call)


def main() -> None:
    """Forks a helper process that delays fsync calls, and then execs the program given in argv."""
    delay_file, suffix, *argv = sys.argv[1:]
    listener = _intercept_syncs()
    lifeline, held = os.pipe()
    if os.fork() == 0:
        os.close(held)
        _supervise(listener, lifeline, Path(delay_file), suffix)
        return
    os.set_inheritable(held, True)
    # Python ignores SIGPIPE, and a program started with exec inherits ignored signals. So restore
    # the default action for SIGPIPE before starting the program.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    os.execvp(argv[0], argv)


if __name__ == "__main__":
    main()
