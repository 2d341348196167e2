"""Everything in the package that differs between Linux, macOS, Windows and a browser (Pyodide)."""

from __future__ import annotations

import errno
import functools
import os
import shlex
import sys
import time
import warnings
from collections.abc import Callable
from concurrent import futures
from pathlib import Path
from typing import Any, TypeVar

from electionlab._util.validation import UsageWarning, user_stacklevel

T = TypeVar("T")

LINUX = sys.platform == "linux"
MACOS = sys.platform == "darwin"
WINDOWS = sys.platform == "win32"
BROWSER = sys.platform == "emscripten"

#: Whether threads and other processes can be started.
HAS_THREADS = not BROWSER
#: Whether a protocol or a timeout policy in C++ can be compiled and loaded.
HAS_LIBRARIES = not (WINDOWS or BROWSER)

# --- threads --------------------------------------------------------------------------------------


def usable_threads(wanted: int = 0) -> int:
    """Returns the number of threads to use if ``wanted`` are asked for. 0 asks for one per core.

    Warns:
        UsageWarning: Several threads are wanted in a browser.
    """
    if HAS_THREADS:
        return wanted or os.cpu_count() or 1
    if wanted > 1:
        warn_of_one_core("threads", wanted)
    return 1


def warn_of_one_core(name: str, value: object) -> None:
    """Warns that an argument which asks for more cores has no effect in a browser."""
    warnings.warn(
        f"{name}={value!r}: has no effect, because Python in a browser has only one core; the "
        f"result is the same, so leave {name} out, or install electionlab on your computer",
        UsageWarning,
        stacklevel=user_stacklevel(),
    )


class _CallingThread(futures.Executor):
    """An executor that does the work before `submit` returns."""

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> futures.Future[T]:
        future: futures.Future[T] = futures.Future()
        try:
            future.set_result(fn(*args, **kwargs))
        except Exception as error:
            future.set_exception(error)
        return future


def thread_pool(threads: int, name: str = "") -> futures.Executor:
    """Returns a pool of threads. In a browser, the calling thread does the work instead."""
    return futures.ThreadPoolExecutor(threads, name) if HAS_THREADS else _CallingThread()


# --- time and memory ------------------------------------------------------------------------------


def thread_time() -> float:
    """Returns this thread's CPU time in seconds. A browser can only tell the elapsed time."""
    return time.monotonic() if BROWSER else time.thread_time()


def used_memory() -> int:
    """Returns this process's resident memory in bytes.

    In a browser, it is the size of the WebAssembly heap, which never shrinks.
    """
    return _memory_reader(os.getpid())()


@functools.cache
def _memory_reader(pid: int) -> Callable[[], int]:
    if BROWSER:
        import ctypes

        heap_size = ctypes.CDLL(None).emscripten_get_heap_size
        heap_size.restype = ctypes.c_size_t
        return heap_size
    import psutil

    process = psutil.Process(pid)
    return lambda: process.memory_info().rss


# --- files ----------------------------------------------------------------------------------------


def open_descriptor(path: str | os.PathLike[str], flags: int) -> int:
    """Opens a file for bytes, like `os.open`.

    It does not block if the file turns out to be a pipe, and does not take control of a terminal.
    """
    for name in ("O_BINARY", "O_NONBLOCK", "O_NOCTTY"):
        flags |= getattr(os, name, 0)
    return os.open(path, flags, 0o644)


def try_lock(descriptor: int) -> bool:
    """Locks an open file until it is closed. Returns False if somebody else holds the lock.

    On Windows, a locked file can be read only through this descriptor. A browser has no locks, and
    no second process that could open the file.
    """
    if BROWSER:
        return True
    import filelock

    return filelock.lock_descriptor(descriptor, blocking=False)


def stored_bytes(status: os.stat_result) -> int:
    """Returns the disk space that a file takes. Windows reports only the file's length."""
    return status.st_size if WINDOWS else 512 * status.st_blocks


def sync_folder(folder: Path) -> None:
    """Writes the names in a folder to disk, except on Windows, which cannot open a folder."""
    if WINDOWS:
        return
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def why_not_written(error: OSError) -> str:
    """Explains a failed write. Windows refuses to replace a file that a program has open."""
    said = error.strerror or str(error)
    if WINDOWS and isinstance(error, PermissionError):
        return f"{said.removesuffix('.')}; if another program has the file open, close it there"
    return said


def is_closed_pipe(error: OSError) -> bool:
    """Whether a write failed because nobody reads the pipe. Windows reports an invalid argument."""
    invalid = WINDOWS and error.errno == errno.EINVAL and error.filename is None
    return invalid or isinstance(error, BrokenPipeError)


# --- commands -------------------------------------------------------------------------------------


def shell_word(text: str) -> str:
    """Quotes a path, if necessary, for a command that the user will copy into a shell."""
    if not WINDOWS:
        return shlex.quote(text)
    # cmd.exe knows only double quotes, which no path on Windows can contain.
    return text if all(c.isalnum() or c in "\\/:._-" for c in text) else f'"{text}"'


def linker_flags(version_script: Path) -> list[str]:
    """Returns the flags for a protocol's library: it lacks no symbol, and exports only its own.

    cpp/cmake/electionlab_protocol-config.cmake has the same flags.
    """
    if MACOS:
        return ["-Wl,-exported_symbol,_electionlab_*"]
    return ["-Wl,-z,defs", f"-Wl,--version-script={version_script}"]
