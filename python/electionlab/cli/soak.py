"""The command `soak`, which stress-tests protocols with random faults."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab.cli.options import (
    AsJson,
    Quiet,
    Seed,
    Threads,
    options_from,
)
from electionlab.cli.output import echo, print_json
from electionlab.studies.soak_testing import run as soaking
from electionlab.studies.soak_testing.configurations import soak_configurations


def soak(
    settings: Annotated[dict[str, Any], options_from(soaking.soak, "faults")],
    protocols: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="PROTOCOL",
            help="Protocols, or rows of the table in docs/validation/soak.md. Default: all.",
        ),
    ] = None,
    seed: Seed = 0,
    threads: Threads = 0,
    save: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Save failing runs here, as scenario files."),
    ] = None,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Stress-test protocols with random faults.

    Each run injects random faults, repairs them, and checks that the nodes agree on one leader in
    time. The protocol's invariants are checked throughout, and a failing run is reduced to a
    minimal example. docs/validation/soak.md lists the time limits and the results of a long
    test.

    \b
    Examples:
      electionlab soak raft zab
      electionlab soak --faults 1000000 --save failures
    """  # noqa: D301
    found: dict[str, soaking.Soak] = {}

    def report(line: str, result: soaking.Soak) -> None:
        found[line] = result
        if not as_json:
            echo(f"{line}: {result}")
            for failure in result.failures:
                echo(failure.scenario)

    interrupted = False
    try:
        soak_configurations(
            protocols or (),
            each=report,
            seed=seed,
            threads=threads,
            save=save,
            progress=False if quiet else None,
            **settings,
        )
    except KeyboardInterrupt:
        interrupted = True
        echo("interrupted: showing only the finished runs", err=True)
    if as_json:
        lines = [{"protocol": line, **result.figures} for line, result in found.items()]
        print_json({"seed": seed, "protocols": lines})
    raise typer.Exit(
        1 if any(result.broken for result in found.values()) else 130 if interrupted else 0
    )
