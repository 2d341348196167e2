"""Writes files so that nobody ever sees half of one."""

from __future__ import annotations

import contextlib
import errno
import gzip
import os
import secrets
from collections.abc import Iterable
from pathlib import Path


def write_atomically(target: Path, texts: Iterable[str]) -> None:
    """Writes texts to a file as UTF-8. An existing file is replaced only when all are written.

    The file is compressed if its name ends in .gz.

    Raises:
        OSError: The file cannot be written. The error names the file, or its missing folder.
    """
    if not target.parent.is_dir():
        said = f"cannot write {str(target)!r}, because its folder does not exist"
        raise FileNotFoundError(errno.ENOENT, said, str(target.parent))
    if target.is_dir():
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target))
    # On Windows, a file from a folder of `tempfile` would stay unreadable for all other users.
    part = target.with_name(f".part-{secrets.token_hex(8)}")
    try:
        with part.open("xb") as file:
            data = map(str.encode, texts)
            if target.suffix.lower() == ".gz":
                with gzip.GzipFile("", "wb", fileobj=file, mtime=0) as packed:
                    packed.writelines(data)
            else:
                file.writelines(data)
        os.replace(part, target)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(target)) from None
    finally:
        with contextlib.suppress(OSError):
            part.unlink()
