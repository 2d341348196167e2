"""The number of compilers and test workers, on a host with 64 cores and 256 GB."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from tests.support import ROOT

GB = 2**30
V1 = {"proc/self/cgroup": "5:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/"}
V1["sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us"] = "100000"


def count(root: Path, files: dict[str, object], **env: str) -> subprocess.CompletedProcess[str]:
    host = {
        "proc/meminfo": "MemTotal: 268435456 kB\nMemAvailable:   260000000 kB",
        "proc/self/cgroup": "0::/job/step",
        "nproc": "#!/bin/sh\necho ${OMP_NUM_THREADS:-64}",
    }
    for name, text in (host | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{text}\n", encoding="utf-8")
    (root / "nproc").chmod(0o755)
    command = ["cmake", f"-Dsystem_root={root}", "-P", ROOT / "cpp/cmake/jobs.cmake"]
    env["PATH"] = f"{root}:{os.environ['PATH']}"
    return subprocess.run(command, env=env, capture_output=True, text=True)


@pytest.mark.parametrize(
    ("files", "jobs"),
    [
        ({"sys/fs/cgroup/cpu.max": "max 100000", "sys/fs/cgroup/memory.max": "max"}, 16),
        ({"nproc": "#!/bin/sh\necho 3"}, 3),
        ({"proc/meminfo": "MemTotal: 268435456 kB\nMemAvailable: 3000000 kB"}, 2),
        ({"sys/fs/cgroup/cpu.max": "200000 100000", "sys/fs/cgroup/memory.max": 4 * GB}, 2),
        ({"sys/fs/cgroup/job/step/cpu.max": "150000 100000"}, 2),
        ({"sys/fs/cgroup/job/memory.max": 4 * GB, "sys/fs/cgroup/job/step/memory.max": "max"}, 3),
        ({"sys/fs/cgroup/other/memory.max": GB}, 16),
        ({"sys/fs/cgroup/memory.max": GB}, 1),
        (V1 | {"sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": 400000}, 4),
        (V1 | {"sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": -1}, 16),
        (V1 | {"sys/fs/cgroup/memory/memory.limit_in_bytes": 2 * GB}, 1),
        (V1 | {"sys/fs/cgroup/memory/memory.limit_in_bytes": 2**64 - 1}, 16),
    ],
)
def test_the_tightest_limit_decides(tmp_path: Path, files: dict[str, object], jobs: int) -> None:
    result = count(tmp_path, files, OMP_NUM_THREADS="1")
    assert (result.stdout, result.stderr) == (f"{jobs}\n", "")


@pytest.mark.parametrize("name", ["ELECTIONLAB_JOBS", "CMAKE_BUILD_PARALLEL_LEVEL"])
def test_the_user_can_set_the_number(tmp_path: Path, name: str) -> None:
    assert count(tmp_path, {"sys/fs/cgroup/memory.max": GB}, **{name: "20"}).stdout == "20\n"


@pytest.mark.parametrize("value", ["0", "-1", "two", "1.5"])
def test_a_bad_number_is_refused(tmp_path: Path, value: str) -> None:
    result = count(tmp_path, {}, ELECTIONLAB_JOBS=value)
    assert result.returncode == 1
    assert f"ELECTIONLAB_JOBS={value}" in result.stderr
