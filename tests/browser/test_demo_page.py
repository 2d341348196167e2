"""The page that dev/demo.sh writes before it compiles anything."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import Any

from tests.browser.pages import Watched
from tests.browser.views import expect_caption, expect_role, play_until, skip_to
from tests.support import ROOT


def test_a_bare_python_writes_a_page_on_which_the_leader_can_be_crashed(
    browser: Any, tmp_path: Path
) -> None:
    command = [sys.executable, "-I", "-S", "-B", ROOT / "dev/demo_page.py", tmp_path]
    address = subprocess.check_output(command, text=True).split()[-1]
    with Watched(browser, paused_clock=True, reduced_motion="reduce") as watched:
        page = watched.page
        page.goto(address)
        expect_caption(page, "Five computers")
        skip_to(page, "Every live node follows node 5")
        page.click("[data-node='5']")
        play_until(page, "Node 5 crashes.")
        skip_to(page, "leads term 2")
        expect_role(page, 5, "crashed")
        watched.screenshot("demo-page")
        assert not watched.errors
        assert watched.requests == [address]
