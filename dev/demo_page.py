"""Writes play.html into the given folder. On that page, one can crash the leader of a Raft cluster.

dev/demo.sh runs this before it installs or compiles anything, so it needs only the standard
library. The page holds the committed WebAssembly engine and the run of dev/generate/demo_run.py.
"""

import gzip
import sys
from pathlib import Path
from types import ModuleType

ROOT = Path(__file__).resolve().parents[1]
NEXT_STEPS = """<footer class="el-next-steps">
<p><b>Try this.</b> Crash one leader after another. How many of the five nodes can fail? Then
restart them, and split the network.</p>
<p><b>What next?</b> When the demo in your terminal has finished, it shows you the way to the
playground, your first Python script, the notebooks and your first sweep.</p>
</footer>
"""


def page() -> str:
    # The __init__.py of these packages need an installation, so empty packages take their place.
    for name in ("electionlab", "electionlab.debugger"):
        sys.modules[name] = ModuleType(name)
        sys.modules[name].__path__ = [str(ROOT.joinpath("python", *name.split(".")))]
    from electionlab.debugger.bundle import EmbeddedRun, join_page

    text = gzip.decompress((ROOT / "dev/demo_run.jsonl.gz").read_bytes()).decode()
    run = EmbeddedRun("Crash the leader of a Raft cluster", text)
    return join_page(run.title, [run]).replace("<script", f"{NEXT_STEPS}<script", 1)


def main(folder: str) -> None:
    target, text = Path(folder, "play.html").resolve(), page()
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(text.encode())
    except OSError as error:
        sys.exit(f"error: --out {folder}: must be a folder that you can write to ({error})")
    print("You don't have to wait. Open this live demo in a browser, and crash the leader:")
    print(f"\n   {target.as_uri()}\n")


if __name__ == "__main__":
    main(sys.argv[1])
