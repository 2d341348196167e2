"""Writes files so that nobody ever sees half of one."""

from __future__ import annotations

import errno
import gzip
import os
import tempfile
from collections.abc import Iterable
from pathlib import Path


def write_atomically(target: Path, texts: Iterable[str]) -> None:
    """Writes texts to a file as UTF-8. An existing file is replaced only when all are written.

    The file is compressed if its name ends in .gz.

    Raises:
        OSError: The file cannot be written. If its folder is missing, the error names the folder.
    """
    if not target.parent.is_dir():
        said = f"cannot write {str(target)!r}, because its folder does not exist"
        raise FileNotFoundError(errno.ENOENT, said, str(target.parent))
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".part-") as folder:
        part = Path(folder, "part")
        with part.open("wb") as file:
            data = map(str.encode, texts)
            if target.suffix.lower() == ".gz":
                with gzip.GzipFile("", "wb", fileobj=file, mtime=0) as packed:
                    packed.writelines(data)
            else:
                file.writelines(data)
        os.replace(part, target)
