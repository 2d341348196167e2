"""The command line as a shell starts it, on every system: code pages, wildcards and kills."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

import electionlab as el
from electionlab._util import system
from tests.python.cli.helpers import call, refused
from tests.python.cli.helpers import in_a_folder as in_a_folder
from tests.waiting import DEADLINE_S, wait_until

pytestmark = pytest.mark.slow

PROGRAM = [sys.executable, "-m", "electionlab"]


@pytest.fixture
def submissions(in_a_folder: None) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    Path("Zoë 张").mkdir()
    for name in ("Zoë", "张"):
        cluster.trace.save(f"Zoë 张/{name}.jsonl")


@pytest.mark.usefixtures("submissions")
def test_a_pipe_gets_utf_8_although_the_code_page_lacks_a_letter() -> None:
    printed = subprocess.check_output(
        [*PROGRAM, "grade", "Zoë 张", "--task", "two_leaders", "--json"],
        env=os.environ | {"PYTHONIOENCODING": "cp1252"},
        timeout=DEADLINE_S,
    )
    assert [one["who"] for one in json.loads(printed.decode())["grades"]] == ["Zoë", "张"]


@pytest.mark.usefixtures("submissions")
def test_wildcards_are_expanded_although_the_shells_of_windows_pass_them_on() -> None:
    program = " ".join(map(system.shell_word, PROGRAM))
    printed = subprocess.check_output(
        f"{program} grade Zo*/*.jsonl --task two_leaders", shell=True, timeout=DEADLINE_S
    )
    assert b"2 of 2 passed" in printed


def test_a_running_sweep_locks_its_journal_and_a_killed_one_is_resumed() -> None:
    # As Windows PowerShell writes a file.
    Path("s.toml").write_text('protocol = "raft"\r\nseed = 1\r\n', encoding="utf-16", newline="")
    sweep = ["sweep", "s.toml", "--quiet", "--threads", "1", "--resume", "--trials"]
    with subprocess.Popen([*PROGRAM, *sweep, "100000000", "--out", "a.parquet"]) as process:
        try:
            wait_until(
                lambda: any(file.stat().st_size > 100_000 for file in Path().glob("*.journal")),
                "some trials are saved",
            )
            assert "is in use by another process" in refused(*sweep, "10", "--out", "a.parquet")
        finally:
            process.kill()

    def is_unlocked() -> bool:
        """On Windows, the killed program is a launcher, and its Python ends a moment later."""
        (journal,) = Path().glob("*.journal")
        with journal.open("r+b") as file:
            return system.try_lock(file.fileno())

    wait_until(is_unlocked, "the journal is unlocked")
    for name in ("a.parquet", "b.parquet"):
        call(*sweep, "50000", "--out", name)
    assert Path("a.parquet").read_bytes() == Path("b.parquet").read_bytes()
