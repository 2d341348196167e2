"""Builds the WebAssembly engine from today's sources with emscripten, and runs it in Node.js."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from tests.support import ROOT
from tests.wasm.comparison import DRIVER, differences, requests_as_json

MAIN = """
const { readFileSync } = require("fs"), { gunzipSync } = require("zlib");
replies(gunzipSync(readFileSync(process.argv[1])), readFileSync(0, "utf8")).then(console.log);
"""


def test_a_rebuilt_module_matches_the_native_engine(tmp_path: Path) -> None:
    module = tmp_path / "engine.wasm.gz"
    build = [sys.executable, ROOT / "dev/generate/wasm.py", "--quick", module, "--jobs", "1"]
    subprocess.run(build, check=True)
    # The optimising compiler would take longer than it saves.
    node = ["node", "--liftoff-only", "-e", DRIVER + MAIN, str(module)]
    replies = subprocess.check_output(node, input=requests_as_json(), encoding="utf-8")
    assert not differences(replies)
