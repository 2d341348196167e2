"""Writes files so that nobody ever sees half of one."""

from __future__ import annotations

import contextlib
import errno
import gzip
import os
import secrets
import shutil
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path


def _is_stream(path: Path) -> bool:
    return path.exists() and (not path.is_file() or str(path.parent) in ("/dev", "/dev/fd"))


def can_write(target: Path) -> bool:
    """Whether the permissions of a file and of its folder allow `replacing` it."""
    if target.exists() and not os.access(target, os.W_OK):
        return False
    return _is_stream(target) or os.access(Path(os.path.realpath(target)).parent, os.W_OK)


@contextlib.contextmanager
def replacing(target: Path) -> Iterator[Path]:
    """Yields a temporary path, whose file replaces ``target`` if the block ends without an error.

    The path has the target's name. An existing file keeps its permissions, and a link to it stays
    a link. A pipe or a device, such as /dev/stdout, cannot be replaced, so its own path is yielded.

    Raises:
        OSError: The file cannot be written. The error names the file, or its missing folder.
    """
    if not target.parent.is_dir():
        said = f"cannot write {str(target)!r}, because its folder does not exist"
        raise FileNotFoundError(errno.ENOENT, said, str(target.parent))
    if target.is_dir():
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target))
    if not can_write(target):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(target))
    if _is_stream(target):
        yield target
        return
    real = Path(os.path.realpath(target))
    mode = stat.S_IMODE(real.stat().st_mode) if real.exists() else None
    # On Windows, a file from a folder of `tempfile` would stay unreadable for all other users.
    part = real.with_name(f".part-{secrets.token_hex(8)}") / target.name
    try:
        part.parent.mkdir()
        if mode is not None:
            part.touch(0o600)
        yield part
        with part.open("r+b") as file:
            os.fsync(file)  # or a power failure could leave an empty file under the new name
        if mode is not None:
            with contextlib.suppress(OSError):  # some file systems have no permissions
                part.chmod(mode)
        os.replace(part, real)
    except OSError as error:
        raise OSError(error.errno, error.strerror or str(error), str(target)) from None
    finally:
        shutil.rmtree(part.parent, ignore_errors=True)


def write_atomically(target: Path, texts: Iterable[str]) -> None:
    """Writes texts as UTF-8 through `replacing`. The file is compressed if it ends in .gz."""
    with replacing(target) as part, part.open("wb") as file:
        data = map(str.encode, texts)
        if target.suffix.lower() == ".gz":
            with gzip.GzipFile("", "wb", fileobj=file, mtime=0) as packed:
                packed.writelines(data)
        else:
            file.writelines(data)
