"""A file is replaced whole or not at all, and a damaged result is refused."""

from __future__ import annotations

import contextlib
import os
import random
from pathlib import Path

import pytest

import electionlab as el
from electionlab._util.files import replacing, write_atomically
from electionlab.cli.output import write_table
from electionlab.plot.saving import save
from tests.support import settled

WRITERS = {
    "parquet": lambda path: el.sweep(el.Lease(3), trials=5).to_parquet(path),
    "csv": lambda path: write_table(path, el.sweep(el.Ring(3), trials=5).to_frame),
    "jsonl": lambda path: settled(el.Zab(3)).trace.save(path),
    "html": lambda path: settled(el.Paxos(3)).trace.to_html(path),
    "svg": lambda path: save(settled(el.Bully(3)).plot(), path),
}


@pytest.mark.parametrize("suffix", WRITERS)
def test_a_full_disk_leaves_the_old_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, suffix: str
) -> None:
    def fail(_: object) -> None:
        raise OSError(28, "No space left on device")

    (path := tmp_path / f"work.{suffix}").write_bytes(b"old")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises((OSError, ValueError), match=path.name):
        WRITERS[suffix](path)
    assert [file.read_bytes() for file in tmp_path.iterdir()] == [b"old"]


def test_ctrl_c_leaves_no_part_of_a_file(tmp_path: Path) -> None:
    with contextlib.suppress(KeyboardInterrupt), replacing(tmp_path / "new") as part:
        part.write_bytes(b"half")
        raise KeyboardInterrupt
    assert list(tmp_path.iterdir()) == []


@pytest.mark.needs("posix")
def test_links_permissions_and_pipes_stay_what_they_are(tmp_path: Path) -> None:
    (grades := tmp_path / "grades").touch()
    grades.chmod(0o640)
    (link := tmp_path / "link").symlink_to(grades)
    write_atomically(link, ["new"])
    assert (grades.read_bytes(), grades.stat().st_mode & 0o777) == (b"new", 0o640)
    reader, writer = os.pipe()
    with open(reader, "rb") as output, open(writer, "wb"):
        write_atomically(Path(f"/dev/fd/{writer}"), ["new"])
        assert output.read(3) == b"new"


@pytest.mark.slow
def test_a_flipped_bit_never_changes_a_result_silently(tmp_path: Path) -> None:
    result = el.sweep(el.Raft(3), {"nodes": [3, 5]}, trials=50, metrics=["agreed_ms", "leader"])
    result.to_parquet(path := tmp_path / "result.parquet")
    whole, seed = path.read_bytes(), 1
    print(f"{seed=}")
    for bit in random.Random(seed).sample(range(8 * len(whole)), 400):
        damaged = bytearray(whole)
        damaged[bit // 8] ^= 1 << bit % 8
        path.write_bytes(damaged)
        with contextlib.suppress(ValueError):
            assert el.sweeps.Sweep.read_parquet(path).digest == result.digest, bit
