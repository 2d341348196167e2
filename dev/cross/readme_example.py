"""Runs the README's first example in this Python, and compares what it prints with the README."""

import contextlib
import io
import os
import re
import sys
import tempfile
from pathlib import Path

readme = (Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
code, expected = re.findall(r"```(?:python|text)\n(.*?)```", readme, re.DOTALL)[:2]

before = os.getcwd()
with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()) as printed:
    os.chdir(folder)  # the example writes a page
    try:
        exec(code, {})
    finally:
        os.chdir(before)
if printed.getvalue() != expected:
    sys.exit(f"the README's example prints\n{printed.getvalue()}but the README says\n{expected}")
print(f"the README's example prints the same on {sys.platform}:\n{expected}", end="")
