"""Writes files so that nobody ever sees half of one."""

from __future__ import annotations

import contextlib
import errno
import gzip
import os
import secrets
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path


@contextlib.contextmanager
def replacing(target: Path) -> Iterator[Path]:
    """Yields a temporary path, whose file replaces ``target`` if the block ends without an error.

    The path has the target's suffix. An existing file keeps its permissions, and a link to it stays
    a link. A pipe or a device, such as /dev/stdout, cannot be replaced, so its own path is yielded.

    Raises:
        OSError: The file cannot be written. The error names the file, or its missing folder.
    """
    if not target.parent.is_dir():
        said = f"cannot write {str(target)!r}, because its folder does not exist"
        raise FileNotFoundError(errno.ENOENT, said, str(target.parent))
    if target.is_dir():
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target))
    exists = target.exists()
    if exists and (not target.is_file() or str(target.parent) in ("/dev", "/dev/fd")):
        yield target
        return
    if exists and not os.access(target, os.W_OK):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(target))
    real = target.resolve() if exists else target
    # On Windows, a file from a folder of `tempfile` would stay unreadable for all other users.
    part = real.with_name(f".part-{secrets.token_hex(8)}{target.suffix}")
    try:
        part.touch(0o600 if exists else 0o666, exist_ok=False)
        yield part
        with part.open("r+b") as file:
            os.fsync(file)  # or a power failure could leave an empty file under the new name
        with contextlib.suppress(OSError):  # there is no old file, or the disk has no permissions
            shutil.copymode(real, part)
        os.replace(part, real)
    except OSError as error:
        raise OSError(error.errno, error.strerror or str(error), str(target)) from None
    finally:
        with contextlib.suppress(OSError):
            part.unlink()


def write_atomically(target: Path, texts: Iterable[str]) -> None:
    """Writes texts as UTF-8 through `replacing`. The file is compressed if it ends in .gz."""
    with replacing(target) as part, part.open("wb") as file:
        data = map(str.encode, texts)
        if target.suffix.lower() == ".gz":
            with gzip.GzipFile("", "wb", fileobj=file, mtime=0) as packed:
                packed.writelines(data)
        else:
            file.writelines(data)
