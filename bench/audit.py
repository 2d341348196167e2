"""Times `electionlab audit` on a large log: python bench/audit.py [MEGABYTES].

The log is the bundled example, followed by the lines of a troubled etcd server. A tenth of them are
warnings that the audit has rules for.
"""

from __future__ import annotations

import datetime
import gzip
import re
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from electionlab.real.audit.auditing import EXAMPLE
from electionlab.real.logs.formats import ETCD
from electionlab.real.logs.lines import first_time


def main(megabytes: int = 1000) -> None:
    """Writes the log to a temporary folder, audits it, and prints the time and the memory."""
    first, *others = sorted(EXAMPLE.iterdir(), reverse=True)
    lines = gzip.decompress(first.read_bytes()).decode().splitlines(keepends=True)
    routine = [line for line in lines if not any(word in line for word in ETCD.rules)]
    warnings = [line for line in lines if re.search("prober detected|lost TCP|inactive", line)]
    block = "".join((routine * 90)[:90] + (warnings * 10)[:10])
    parts = re.split(r"\d{4}-\d\d-\d\dT[\d:]{8}", block)
    at = datetime.datetime.fromtimestamp(first_time(lines[-1]), datetime.timezone.utc)
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "large.log")
        with log.open("w", encoding="utf-8") as file:
            file.writelines(lines)
            for _ in range(megabytes * 10**6 // len(block) + 1):
                at += datetime.timedelta(seconds=10)
                file.write(f"{at:%FT%T}".join(parts))
        began = time.monotonic()
        output = subprocess.check_output(
            [sys.executable, "-m", "electionlab", "audit", log, *others]
        )
        took = time.monotonic() - began
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(output.decode().splitlines()[0])
    print(f"{took:.1f} s, {used.ru_utime + used.ru_stime:.1f} s of CPU, {used.ru_maxrss >> 10} MiB")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
