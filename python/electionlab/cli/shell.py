"""Writes commands that work in the user's shell, whether or not the environment is activated."""

from __future__ import annotations

import importlib.util
import shutil
import sys
import sysconfig
from pathlib import Path

from electionlab._util import system


def program_command(name: str) -> str:
    """Returns how to start a program of this Python environment, which may not be on the PATH."""
    path = shutil.which(name, path=sysconfig.get_path("scripts"))
    if path is not None:
        return name if shutil.which(name) == path else shell_path(Path(path))
    if name == "python":
        return system.shell_word(sys.executable)
    return f"{program_command('python')} -m {name}"


def jupyter_commands(*arguments: str) -> list[str]:
    """Returns the commands that start JupyterLab. The first installs it, if that is needed."""
    missing = [name for name in ("jupyterlab", "anywidget") if not importlib.util.find_spec(name)]
    install = [f"{program_command('pip')} install {' '.join(missing)}"] if missing else []
    return [*install, " ".join([program_command("jupyter"), "lab", *arguments])]


def shell_path(path: Path) -> str:
    """Returns a path for the shell. It is relative if the file is below the current folder."""
    here = Path.cwd()
    return system.shell_word(str(path.relative_to(here) if path.is_relative_to(here) else path))
