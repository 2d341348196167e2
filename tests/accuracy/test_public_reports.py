"""The table and the images of the public reports match the current results of their cases."""

from __future__ import annotations

import re
import sys

import pytest
from PIL import Image
from public_reports import CASES

from tests.support import ROOT

sys.path.append(str(ROOT / "dev/generate"))

import report_images as reports

TEXT = reports.PAGE.read_text(encoding="utf-8")


def test_the_documented_numbers_of_public_reports_match_the_simulations() -> None:
    said, measured = TEXT.splitlines(), reports.filled(TEXT).splitlines()
    assert said == measured, "run dev/generate/report_images.py"


def test_the_docs_have_one_row_for_each_reproduced_report_in_order() -> None:
    tried, open_ones = TEXT.split("\n## Open\n")
    rows = re.findall(r"^\| [^|[]*\[([^]]+)\]\(", tried, re.M)
    assert rows == list(CASES)
    assert not set(re.findall(r"\[([^]]+)\]\(", open_ones)) & set(CASES)


@pytest.mark.parametrize("name", reports.SHOWN)
def test_the_images_show_the_current_runs(name: str) -> None:
    with Image.open(reports.IMAGES / f"{name}.png") as picture:
        assert picture.info["Comment"] == reports.runs_of(name), "run dev/generate/report_images.py"
