"""Fuzzes one reader with atheris. tests/fuzz/run.py starts this script.

run_reader.py READER FOLDER [libFuzzer's options]
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

import atheris

#: The modules that read untrusted files. Instrumenting the others would only cost time.
WATCHED = (
    "classroom",
    "cluster",
    "sweeps.journal",
    "sweeps.parquet_file",
    "sweeps.result",
    "sweeps.tables",
    "cli.sweep",
)
ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "python"
MODULES = [".".join(p.relative_to(PACKAGE).with_suffix("").parts) for p in PACKAGE.rglob("*.py")]
OTHERS = [
    name.removesuffix(".__init__")
    for name in MODULES
    if not name.startswith(tuple(f"electionlab.{watched}" for watched in WATCHED))
]

sys.path.append(str(ROOT))  # for the readers in bench/servers
with atheris.instrument_imports(include=["electionlab", "bench"], exclude=OTHERS):
    import readers


def main() -> None:
    name, folder, *options = sys.argv[1:]
    reader = readers.TOGETHER if name == "together" else readers.READERS[name]
    readers.bound_replays()
    corpus = Path(folder, name)
    corpus.mkdir(parents=True, exist_ok=True)
    words = set()
    for number, data in enumerate(reader.beginnings()):
        (corpus / f"good-{number}").write_bytes(data)
        words |= set(re.findall(r"[\w.-]{2,40}", data.decode("latin-1")))
    dictionary = Path(folder, f"{name}.words")
    escaped = ("".join(c if c.isalnum() else f"\\x{ord(c):02x}" for c in w) for w in sorted(words))
    dictionary.write_text("".join(f'"{word}"\n' for word in escaped), encoding="ascii")
    atheris.Setup(
        [
            sys.argv[0],
            str(corpus),
            f"-dict={dictionary}",
            f"-artifact_prefix={folder}/{name}-",
            "-timeout=120",
            "-rss_limit_mb=2000",
            "-max_len=60000",
            *options,
        ],
        lambda data: reader.read(data) and None,
    )
    atheris.Fuzz()


if __name__ == "__main__":
    main()
