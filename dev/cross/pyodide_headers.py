"""Makes Python's headers for Pyodide from those of a Linux Python of the same minor version.

Only pyconfig.h depends on the platform, and Pyodide's standard library records its values.

    python dev/cross/pyodide_headers.py LINUX_HEADERS PYODIDE_FOLDER OUT
"""

import re
import shutil
import sys
import zipfile
from pathlib import Path

headers, pyodide, out = map(Path, sys.argv[1:])
recorded: dict = {}
with zipfile.ZipFile(pyodide / "python_stdlib.zip") as library:
    (module,) = (name for name in library.namelist() if name.startswith("_sysconfigdata"))
    exec(library.read(module), recorded)
values = recorded["build_time_vars"]

config = ["#pragma once", "#define _GNU_SOURCE 1"]
macros = re.findall(r"#\s*(?:define|undef) (\w+)", (headers / "pyconfig.h").read_text("utf-8"))
for name in dict.fromkeys(macros):
    if isinstance(values.get(name), int) and values[name]:
        config += [f"#ifndef {name}", f"#define {name} {values[name]}", "#endif"]
shutil.copytree(headers, out, dirs_exist_ok=True)
(out / "pyconfig.h").write_text("\n".join(config) + "\n", "utf-8")
