"""The command ``python -m audit_faults``, which runs in bench/accuracy.

See docs/validation/audit_accuracy.md.
"""

import collections
import itertools
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Annotated

import typer

from audit_faults import partial, plan
from audit_faults.score import CORRECT, JUDGED, Finding, outage_table, score, table
from bench.servers.harness.processes import ServerError
from electionlab.tools.test_raft.golang import NotInstalledError

app = typer.Typer(help="Injects faults into real clusters, and scores the audit of their logs.")
Folder = Annotated[Path, typer.Argument(help="Where the captures go.", file_okay=False)]


def _for_each_system(work: Callable[[str], None]) -> None:
    """Runs the systems side by side, in daemon threads so that Ctrl-C stops them at once."""
    finished = []

    def attempt(system: str) -> None:
        try:
            work(system)
            finished.append(system)
        except (NotInstalledError, ServerError, OSError) as error:
            typer.echo(f"error: {system}: {error}", err=True)

    threads = [threading.Thread(target=attempt, args=(s,), daemon=True) for s in plan.SYSTEMS]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if len(finished) < len(threads):
        raise typer.Exit(2)


@app.command()
def run(
    folder: Folder,
    faults: Annotated[int, typer.Option(min=1, help="How many must change the leader.")] = 200,
    seed: Annotated[int, typer.Option(help="The seed of each system's first cluster.")] = 0,
    brief: Annotated[bool, typer.Option(help="Use brief faults and other timeouts.")] = False,
) -> None:
    """Injects faults into one new cluster after another, saves the logs and scores them."""
    effective: list[int] = []

    def work(system: str) -> None:
        seeds = itertools.count(seed)
        while sum(effective) < faults:
            effective.append(plan.inject_all(system, next(seeds), folder, brief))
            typer.echo(f"{sum(effective)} of {faults} faults", err=True)

    _for_each_system(work)
    score_saved([folder])


@app.command()
def healthy(
    folder: Folder, minutes: Annotated[float, typer.Option(min=0, help="How long to run.")] = 60
) -> None:
    """Runs each system without faults, saves the logs and scores them."""
    _for_each_system(lambda system: plan.watch_healthy(system, minutes, folder))
    score_saved([folder])


def _captures(folders: list[Path]) -> list[Path]:
    captures = sorted(file.parent for folder in folders for file in folder.rglob("truth.json"))
    if not captures:
        raise typer.BadParameter(f"folders={list(map(str, folders))}: must contain a truth.json")
    return captures


@app.command("score")
def score_saved(folders: list[Path]) -> None:
    """Scores saved captures. Fails if fewer than 95 % are correct or a change is invented."""
    captures = _captures(folders)
    findings: list[Finding] = []
    for capture in captures:
        for finding in score(capture):
            findings.append(finding)
            if finding.verdict not in (*CORRECT, "harmless"):
                typer.echo(f"{capture.name}: {finding.verdict}: {finding.fault}: {finding.detail}")
    counts = collections.Counter(finding.verdict for finding in findings)
    correct, judged = sum(counts[v] for v in CORRECT), sum(counts[v] for v in JUDGED)
    if judged:
        typer.echo(f"{outage_table(findings)}\n")
    typer.echo(f"{table(findings)}\n{correct} of {judged} correct in {len(captures)} clusters")
    if 100 * correct < 95 * judged or counts["invented"]:
        raise typer.Exit(1)


@app.command("partial")
def score_partial(
    folders: list[Path],
    copies: Annotated[int, typer.Option(min=1, help="Per capture and kind of damage.")] = 5,
    seed: Annotated[int, typer.Option(help="The seed of the first copy.")] = 0,
) -> None:
    """Scores damaged copies of saved captures. Fails if over 1 % of the answers are wrong."""
    findings: list[Finding] = []
    for capture in _captures(folders):
        findings += partial.score(capture, range(seed, seed + copies))
    mistakes = [finding for finding in findings if finding.verdict in partial.MISTAKES]
    for finding in mistakes:
        typer.echo(f"{finding.verdict}: {finding.fault}: {finding.detail}")
    typer.echo(table(findings, ("damage", *partial.VERDICTS), partial.DAMAGES))
    if 100 * len(mistakes) > sum(finding.verdict != "unlisted" for finding in findings):
        raise typer.Exit(1)


if __name__ == "__main__":
    app()
