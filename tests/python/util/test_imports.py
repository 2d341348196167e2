"""The package imports its modules on first use, which may happen in several threads at once."""

from __future__ import annotations

import subprocess
import sys

import pytest

FIRST_USE_IN_THREADS = """
import sys, time
from concurrent.futures import ThreadPoolExecutor
import electionlab as el

# Each import gives the other threads a turn.
sys.addaudithook(lambda event, _: event == "import" and time.sleep(0.001))
names = ["Cluster", "Trace", "sweep", "check", "compare", "Raft", "presets", "playground"]
with ThreadPoolExecutor(len(names)) as pool:
    list(pool.map(lambda name: getattr(el, name), names))
"""


def test_several_threads_may_be_the_first_to_use_the_package() -> None:
    subprocess.run([sys.executable, "-c", FIRST_USE_IN_THREADS], check=True)


@pytest.mark.parametrize("package", ["electionlab.protocols", "electionlab.debugger"])
def test_importing_the_package_imports_none_of_its_submodules(package: str) -> None:
    """Other packages import them directly, so two threads could deadlock on the import locks."""
    code = f"import sys, {package}; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], encoding="utf-8").split()
    assert [name for name in loaded if name.startswith(package)] == [package]


def test_a_first_election_and_a_first_sweep_do_not_wait_for_the_large_libraries() -> None:
    code = """
import sys, electionlab as el
cluster = el.Cluster(el.Raft(5), seed=1)
str(cluster.run_until_leader()), str(cluster.nodes)
str(el.sweep(el.Raft(5), {"nodes": [3, 5]}, trials=100))
print(*sys.modules)
"""
    loaded = subprocess.check_output([sys.executable, "-c", code], encoding="utf-8").split()
    assert {"matplotlib", "pandas", "scipy"} & set(loaded) == set()
