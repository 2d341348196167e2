"""Finding the Go compiler."""

from __future__ import annotations

from pathlib import Path

import pytest

from electionlab.tools.test_raft import golang


@pytest.mark.parametrize(
    ("version", "accepted"),
    [("1.9.7", False), ("1.25.14", False), ("1.26.0", True), ("1.27rc1", True), ("2.0", True)],
)
@pytest.mark.needs("linux")
def test_a_go_compiler_that_is_too_old_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str, accepted: bool
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    go = tmp_path / "go"
    go.write_text(f"#!/bin/sh\necho go version go{version} linux/amd64\n")
    go.chmod(0o700)
    if accepted:
        assert golang.compiler() == (str(go), version)
    else:
        with pytest.raises(golang.NotInstalledError, match=rf"Go {version}, .* 1\.26 or newer"):
            golang.compiler()
