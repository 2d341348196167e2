"""Times `electionlab audit` on large logs: python bench/audit.py [MEGABYTES].

Each log is a real one, followed by endless repetitions of some of its lines at later times.
"""

from __future__ import annotations

import datetime
import gzip
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from electionlab.tools.logs.lines import first_time

LOGS = Path(__file__).parents[1] / "tests/data/logs"
#: For each kind of trouble, the capture and the lines that are repeated.
TROUBLES = {
    "etcd warns of a lost peer": ("etcd-3.7", "prober detected|lost TCP|inactive"),
    "etcd campaigns": ("etcd-3.4", "new election|candidate at|became follower|Vote"),
    "hashicorp/raft campaigns": ("hashicorp-text", "restarting|[^r] state|ower state|ailed to m"),
    "ZooKeeper campaigns": ("zookeeper-3.9", "LOOKING|New election|FOLLOWING|Cannot open"),
}


def write(log: Path, real: Path, repeated: str, size: int) -> None:
    """Extends a real log to about ``size`` bytes."""
    lines = gzip.decompress(real.read_bytes()).decode().splitlines(keepends=True)
    block = "".join([line for line in lines if re.search(repeated, line)][-30:])
    parts = re.split(r"\d{4}.\d\d.\d\d.[\d:]{8}", block)
    end = max(0, *map(first_time, lines))
    at = datetime.datetime.fromtimestamp(end, datetime.timezone.utc)
    with log.open("w", encoding="utf-8") as file:
        file.writelines(lines)
        for _ in range(size // len(block) + 1):
            at += datetime.timedelta(seconds=10)
            file.write(f"{at:%FT%T}".join(parts))


def main(megabytes: int = 1000) -> None:
    """Writes each log to a temporary folder, audits it, and prints the time and the memory."""
    for trouble, (capture, repeated) in TROUBLES.items():
        first, *others = sorted((LOGS / capture).glob("*.gz"))
        with tempfile.TemporaryDirectory() as folder:
            write(log := Path(folder, "large.log"), first, repeated, megabytes * 10**6)
            began = time.monotonic()
            command = [sys.executable, "-m", "electionlab", "audit", log, *others]
            with subprocess.Popen(command, stdout=subprocess.DEVNULL) as child:
                _, status, used = os.wait4(child.pid, 0)
            took, cpu = time.monotonic() - began, used.ru_utime + used.ru_stime
        if status:
            sys.exit(f"{trouble}: the audit failed")
        print(f"{trouble}: {took:.1f} s, {cpu:.1f} s of CPU, {used.ru_maxrss >> 10} MiB")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
