#!/usr/bin/env python3
"""Redraws the images in docs/images that have no script of their own.

    python dev/generate/images.py [readme] [runs] [cases] [checker] [measured] [reproductions]
                                  [compare] [first_page] [stepping]

Without arguments it draws all of them. See also gallery.py, report_images.py, screenshots.py and
bench/accuracy/calibration.py.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

os.environ.setdefault("MPLBACKEND", "Agg")
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench/accuracy"))

import published
import small_png
from matplotlib.figure import Figure

import electionlab as el
from electionlab.plot.layout import fit
from electionlab.plot.style import write_title
from electionlab.studies.comparison import plot

DOCS = Path(__file__).resolve().parents[2] / "docs"


def keep(name: str, ax: Any, dpi: int = 110) -> None:
    small_png.write_figure(ax, DOCS / "images" / f"{name}.png", dpi=dpi)


def command(line: str) -> None:
    """Runs a command that ends in ``--plot FILE``, and keeps its picture in that file."""
    *words, target = shlex.split(line.replace("\\\n", " "))
    with tempfile.TemporaryDirectory() as folder:
        drawn = Path(folder, "plot.png")
        arguments = [sys.executable, "-m", "electionlab", *words, drawn]
        subprocess.run(arguments, cwd=DOCS.parent, check=True, stdout=subprocess.DEVNULL)
        small_png.write(drawn.read_bytes(), DOCS.parent / target)


def example(page: str, containing: str, **known: Any) -> dict[str, Any]:
    """Runs the first example on a page that contains a text, and returns its variables."""
    blocks = re.findall(r"```python\n(.*?)```", (DOCS / page).read_text(encoding="utf-8"), re.S)
    variables: dict[str, Any] = {"el": el, **known}
    exec(
        re.sub(r".*(savefig|to_html).*", "", next(b for b in blocks if containing in b)), variables
    )
    return variables


def readme() -> None:
    keep("election", example("../README.md", "el.Cluster(")["cluster"].trace.plot())
    keep("quorum", example("../README.md", "plot_roles")["cluster"].trace.plot_roles())
    keep("timeouts", example("../README.md", "timeouts.png")["result"].plot_histogram())


def stepping() -> None:
    page = (DOCS / "reference/stepping.md").read_text(encoding="utf-8")
    for scene in page.split("\n### ")[1:]:
        code = re.findall(r"```python.*?\n(.*?) *cluster.trace.plot", scene, re.S)[0]
        variables: dict[str, Any] = {"el": el}
        exec(re.sub(r"def test_.*", "if True:", code), variables)
        keep(re.findall(r"images/(\w+)", scene)[0], variables["cluster"].trace.plot())


def first_page() -> None:
    """The README's two examples, with so few marks that they can be read on a phone."""
    cluster = example("../README.md", "el.Cluster(")["cluster"]
    cluster.run_for(100)  # so that the new leader's bar has room for its label
    trace = cluster.trace
    ax = Figure((5, 2.7), layout="constrained").subplots()
    trace.plot(ax=ax, start_ms=171, kinds=["RequestVote", "RequestVoteReply"], state=False)
    write_title(ax, "The leader crashes, and another is elected", "")
    ax.set_xlabel("time (ms), stretched during the election")
    keep("thumbnails/script", ax, dpi=220)

    result = example("../README.md", "timeouts.png")["result"]
    ax = result.plot_histogram(ax=Figure((5, 3.3), layout="constrained").subplots())
    write_title(ax, "A narrow range of timeouts splits the vote", "")
    keep("thumbnails/sweep", ax, dpi=220)


def research() -> None:
    first = example("guides/research.md", "tradeoff.png")
    keep("tradeoff", first["result"].plot())
    keep("regions", example("guides/research.md", "regions.pdf", **first)["study"].plot())


def runs() -> None:
    keep("logs", example("protocols/raft_log.md", "plot_logs(")["ax"])
    for page in sorted(DOCS.glob("protocols/*.md")):
        text = page.read_text(encoding="utf-8")
        for line in re.findall(r"^electionlab (run (?:.*\\\n)*.*--plot docs/\S+)$", text, re.M):
            command(line)


def cases() -> None:
    for name in re.findall(
        r"images/case_(\w+)", (DOCS / "teaching/cases.md").read_text(encoding="utf-8")
    ):
        keep(f"case_{name}", el.classroom.cases[name].run().plot())


def checker() -> None:
    keep(
        "counterexample", example("guides/checker.md", "el.check(")["result"].counterexample.plot()
    )


def measured() -> None:
    keep("split_votes", example("reference/sweeps.md", "split_votes.png")["ax"])
    command("study detectors --plot docs/images/detectors.png")
    command("study fig16 --plot docs/images/fig16.png")


def reproductions() -> None:
    for name, result, message in (
        ("splits", published.split_votes(), "The measured rates of split votes match the formula"),
        (
            "overall",
            published.overall(trials=2000),
            "A timeout range of 3 to 4 latencies elects fastest",
        ),
        ("swim", published.swim_detection(), "A crash is probed within 1.6 periods on average"),
    ):
        ax = result.plot()
        write_title(ax, message, result.title)
        fit(ax.get_figure(root=True), None)
        keep(f"published_{name}", ax)


def compare() -> None:
    result = el.compare("all")
    keep("compare", plot.plot_guarantees(result))
    keep("compare_failover_time", plot.plot_failover_times(result))
    keep("compare_cost", plot.plot_costs(result))


if __name__ == "__main__":
    functions = (
        readme,
        stepping,
        first_page,
        research,
        runs,
        cases,
        checker,
        measured,
        reproductions,
        compare,
    )
    groups = {f.__name__: f for f in functions}
    for wanted in sys.argv[1:] or groups:
        if wanted not in groups:
            sys.exit(f"{wanted!r}: must be one of {', '.join(groups)}")
        groups[wanted]()
