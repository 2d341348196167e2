"""The command `test-raft`, which runs your own Raft in virtual time and tries to break it."""

from __future__ import annotations

import contextlib
import itertools
import os
from importlib import resources
from pathlib import Path
from typing import Annotated

import typer

from electionlab.cli.arguments import byte_count, duration_ms
from electionlab.cli.options import AsJson, Quiet, Seed
from electionlab.cli.output import (
    check_output_files,
    print_json,
    print_lines,
    until_ctrl_c,
    write_file,
)


def test_raft(
    program: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="PROGRAM",
            help="A folder with a solution of MIT's course 6.5840. Or a program that speaks the "
            "line protocol, as a Python file or as a command after --.",
        ),
    ] = None,
    example: Annotated[
        bool, typer.Option("--example", help="Test a packaged Raft with a bug.")
    ] = False,
    skeleton: Annotated[
        Path | None,
        typer.Option(metavar="FILE.py", help="Write a Python node for you to fill in, and stop."),
    ] = None,
    election_only: Annotated[
        bool, typer.Option("--election-only", help="Test only elections, for a Raft without a log.")
    ] = False,
    no_restarts: Annotated[
        bool, typer.Option("--no-restarts", help="Never restart a node, for a Raft without a disk.")
    ] = False,
    schedule: Annotated[
        str | None, typer.Option(metavar="NAME", help="Run only this schedule of faults.")
    ] = None,
    runs: Annotated[
        int | None, typer.Option(help="Runs per schedule; by default each has its own number.")
    ] = None,
    seed: Seed = 0,
    time_limit: Annotated[
        str, typer.Option(metavar="TIME", help="Give up after this much wall-clock time.")
    ] = "10min",
    timeout: Annotated[
        str, typer.Option(metavar="TIME", help="How long a node may take to answer one input.")
    ] = "10s",
    memory: Annotated[
        str, typer.Option(metavar="BYTES", help="The memory that each node may use.")
    ] = "1000MB",
    html: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", help="The debugger page of a failing run; by default test-raft.html."
        ),
    ] = None,
    as_json: AsJson = False,
    quiet: Quiet = False,
) -> None:
    """Run your own Raft in virtual time, and try to break it.

    The lab starts one process per node, controls its clock and its network, and checks every answer
    against the rules of Raft. It lists each broken rule and what can go wrong because of it. For
    the worst one, it prints a minimal failing run and writes a debugger page. The program runs with
    your permissions, so use a container for other people's programs.

    \b
    Examples:
      electionlab test-raft --example
      electionlab test-raft ./my-6.5840
      electionlab test-raft --skeleton my_raft.py
      electionlab test-raft my_raft.py --election-only
      electionlab test-raft --json -- java -jar node.jar
    """  # noqa: D301
    from electionlab.tools.test_raft import EXAMPLE, run
    from electionlab.tools.test_raft.result import RaftTest

    try:
        if bool(program) + example + (skeleton is not None) != 1:
            raise ValueError("give one of FOLDER, FILE.py, -- COMMAND, --example and --skeleton")
        check_output_files(html=html, skeleton=skeleton)
        if skeleton is not None:
            _write_skeleton(skeleton)
            return
        program = program or [str(EXAMPLE)]
        result, interrupted = until_ctrl_c(
            run.test_raft,
            program if len(program) > 1 else program[0],
            seed=seed,
            runs=runs,
            schedule=schedule,
            election_only=election_only,
            restarts=not no_restarts,
            time_limit_s=duration_ms("--time-limit", time_limit) / 1000,
            timeout_s=duration_ms("--timeout", timeout) / 1000,
            memory_mb=byte_count("--memory", memory) // 10**6,
            progress=False if quiet else None,
        )
    except (ValueError, OSError) as error:
        if as_json:
            print_json(RaftTest(verdict="unknown", sentence=str(error)).to_dict() | {"html": None})
        raise
    if not as_json:
        print_lines(str(result))
    page = None
    if result.cluster is not None:
        try:
            write_file("html", chosen := html or _default_page(), result.to_html)
            page = str(chosen)
        except Exception as error:
            # The verdict stands, also in a read-only folder or if the run cannot be drawn.
            print_lines(f"error: {error}", err=True)
    if as_json:
        print_json(result.to_dict() | {"html": page})
    raise typer.Exit(130 if interrupted and not result.findings else result.exit_code)


def _write_skeleton(path: Path) -> None:
    if path.exists():
        raise ValueError(f"--skeleton {str(path)!r}: must be a new file, but it exists")
    text = resources.files("electionlab.tools.test_raft").joinpath("skeleton.py").read_bytes()
    write_file("skeleton", path, lambda to: to.write_bytes(text))


def _default_page() -> Path:
    """Returns the first name that is free, or is that of an earlier page of this command."""
    from electionlab.tools.test_raft.result import PAGE_TITLE

    def is_usable(path: Path) -> bool:
        with contextlib.suppress(OSError):
            if path.is_file() and not path.is_symlink():
                with path.open("rb") as file:
                    return f"<title>{PAGE_TITLE}".encode() in file.read(2000)
        return not os.path.lexists(path)

    names = (f"test-raft-{n}.html" if n > 1 else "test-raft.html" for n in itertools.count(1))
    return next(filter(is_usable, map(Path, names)))
