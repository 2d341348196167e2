"""A method of the same name means the same on every result."""

from __future__ import annotations

import inspect
import json
from pathlib import Path

import pytest

import electionlab as el
from electionlab.checker.counterexample import Run
from electionlab.classroom.case_studies.case import CaseResult
from electionlab.classroom.grading import Grade
from electionlab.classroom.stories import Story
from electionlab.studies.soak_testing.run import Soak

RESULTS = [
    *(el.types.RaftTest, el.Trace, Story),
    *(el.studies.Comparison, el.sweeps.Tradeoff),
    *(el.studies.fig16.Fig16, el.sweeps.Sweep, el.checker.Matrix),
    *(el.Cluster, el.sweeps.Tail, el.museum.Shown, CaseResult, Run),
]
RETURNS = {
    "to_dict": "dict[str, Any]",
    "to_frame": "pd.DataFrame",
    "table": "pd.DataFrame",
    "to_html": "None",
    "plot": "Axes",  # so that .plot().figure.savefig(...) always works
}


@pytest.mark.parametrize("result", RESULTS)
def test_methods_of_the_same_name_return_the_same_type(result: type) -> None:
    assert not hasattr(result, "summary")
    for name in filter(lambda name: hasattr(result, name), RETURNS):
        signature = inspect.signature(getattr(result, name))
        assert signature.return_annotation == RETURNS[name], name
        assert name != "to_html" or list(signature.parameters)[1] == "path"


def test_to_dict_is_plain_json_data() -> None:
    data = el.types.RaftTest(verdict="unknown", sentence="It did not start.").to_dict()
    assert json.loads(json.dumps(data, allow_nan=False)) == data


def test_to_html_writes_a_file_or_names_the_missing_folder(tmp_path: Path) -> None:
    result = el.Cluster(el.Raft(3), seed=1).trace
    result.to_html(str(tmp_path / "page.html"))
    assert [file.name for file in tmp_path.iterdir()] == ["page.html"]
    with pytest.raises(FileNotFoundError, match="its folder does not exist"):
        result.to_html(tmp_path / "missing" / "page.html")


@pytest.mark.parametrize("result", [el.types.RaftTest, Grade, Soak])
def test_the_truth_value_of_a_verdict_warns(result: type) -> None:
    with pytest.warns(el.types.UsageWarning):
        assert object.__new__(result)
