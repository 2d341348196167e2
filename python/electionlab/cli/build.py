"""The command `build`, which compiles a user's C++ protocol or timeout policy."""

from __future__ import annotations

import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Annotated

import typer

from electionlab import _core
from electionlab._util import system
from electionlab._util.files import replacing

#: The folder that contains the compiled engine. In an installed package, this folder also holds the
#: C++ headers, the static library and the CMake files that a user's protocol is built with.
_PACKAGE_FOLDER = Path(_core.__file__).parent


def build(
    source: Annotated[
        Path | None, typer.Argument(metavar="FILE.cpp", help="The source file.")
    ] = None,
    output: Annotated[
        Path | None,
        typer.Option(
            "--output",
            "-o",
            metavar="FILE.so",
            help="The library to write. By default it is named after the source file.",
        ),
    ] = None,
    cxx: Annotated[
        str,
        typer.Option(
            metavar="COMMAND",
            envvar="CXX",
            help="The compiler and any flags, such as 'clang++ -g'.",
        ),
    ] = "c++",
    cmake_dir: Annotated[
        bool,
        typer.Option(
            "--cmake-dir", help="Print the folder for CMake's -Delectionlab_protocol_DIR and exit."
        ),
    ] = False,
) -> None:
    """Compile your own C++ protocol or timeout policy into a library.

    Load the library with `electionlab --load`, or with `electionlab.protocols.load_protocol` in
    Python. Load a timeout policy with `electionlab.protocols.load_timeout_policy`.

    \b
    Examples:
      electionlab build lowest.cpp
      electionlab build lowest.cpp -o build/lowest.so --cxx "clang++ -g"
    """  # noqa: D301
    if not system.HAS_LIBRARIES:
        raise ValueError(
            "a C++ library cannot be built on Windows, so write the protocol or "
            "policy in Python, or use Linux, WSL or macOS"
        )
    if cmake_dir:
        typer.echo(_PACKAGE_FOLDER / "lib/cmake/electionlab_protocol")
        return
    if source is None:
        raise ValueError("missing argument FILE.cpp, the C++ source file to compile")
    if not source.is_file():
        raise ValueError(f"FILE.cpp {str(source)!r}: there is no such file")
    compiler = shlex.split(cxx)
    if not compiler or shutil.which(compiler[0]) is None:
        raise ValueError(f"--cxx {cxx!r}: there is no such compiler; install g++ or clang++")
    target = output or source.with_suffix(".so")
    command = [
        *compiler,
        "-std=c++20",
        "-O2",
        "-Wall",
        "-Wextra",
        "-fPIC",
        "-fvisibility=hidden",
        "-ffp-contract=off",
        "-isystem",
        str(_PACKAGE_FOLDER / "include"),
        str(source),
        str(_PACKAGE_FOLDER / "lib/libelectionlab_protocol.a"),
        "-shared",
        *system.linker_flags(_PACKAGE_FOLDER / "lib/protocol.map"),
    ]
    # Overwriting the library in place could break a process that has already loaded it.
    with replacing(target) as part:
        if subprocess.run([*command, "-o", part], check=False).returncode != 0:
            raise typer.Exit(1)
    typer.echo(target)
