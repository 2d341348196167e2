"""The command `advise`, which recommends election timeouts for a real cluster."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated, Any

import typer

from electionlab._util.untrusted import read_input
from electionlab._util.validation import no_such
from electionlab.cli.arguments import duration_ms, measurement, probability
from electionlab.cli.options import AsJson, CsvFile, PlotFile, options_from
from electionlab.cli.output import (
    check_output_files,
    print_json,
    print_lines,
    save_plot,
    write_table,
)
from electionlab.tools.advise import run as advice
from electionlab.tools.advise.prometheus import MAX_BYTES
from electionlab.tools.advise.result import Advice
from electionlab.tools.advise.systems import SYSTEMS

#: Maps each command-line option to the parameter of `advise` that it sets.
_PARAMETER_OF_OPTION = {
    "members": "members", "fsync": "fsync_ms", "writes_per_second": "writes_per_second",
    "pause": "pause_ms", "pauses_per_hour": "pauses_per_hour", "api_outage": "api_outage_ms",
    "api_outages_per_hour": "api_outages_per_hour", "api_failure": "api_outage",
    "api_slow": "api_slow_ms", "tolerate": "tolerated_per_month", "trials": "trials",
    "seed": "seed", "observed": "observed_per_month",
}  # fmt: skip
Measurements = Annotated[dict[str, Any], options_from(advice.advise, **_PARAMETER_OF_OPTION)]
RoundTrips = Annotated[
    list[str] | None,
    typer.Option(
        metavar="TIMES",
        help="One time for all links (default: 1ms); 12/70/140 for the regions A/B, A/C and B/C; "
        "east/west=70ms, repeated for each pair; or a matrix, '0,12,70;12,0,140;70,140,0'.",
    ),
]
Settings = Annotated[
    list[str] | None,
    typer.Option(
        metavar="VALUES",
        help="Try this setting, written as in the table, such as 100/1000. Repeat it to compare.",
    ),
]


def advise(
    system: Annotated[str, typer.Argument(metavar="SYSTEM", help=f"One of {', '.join(SYSTEMS)}.")],
    measurements: Measurements,
    metrics: Annotated[
        list[Path] | None,
        typer.Argument(help="Saved /metrics pages, one per member; - reads standard input."),
    ] = None,
    round_trip: RoundTrips = None,
    regions: Annotated[
        str, typer.Option(metavar="NAMES", help="Each member's region, such as east,east,west.")
    ] = "",
    loss: Annotated[str, typer.Option(metavar="SHARE", help="Packet loss: 1% or 0.01.")] = "0",
    setting: Settings = None,
    current: Annotated[
        str, typer.Option(metavar="VALUES", help="The setting that you run now, such as 100/1000.")
    ] = "",
    as_json: AsJson = False,
    csv: CsvFile = None,
    plot: PlotFile = None,
) -> None:
    """Recommend election timeouts for a real cluster.

    Shows what each setting costs: the time without a leader after a crash, needless leader changes,
    and traffic. Write a time as 8ms, as a range 5ms:10ms, or as percentiles that reach p99, such as
    p50=8ms,p99=60ms or just p99=60ms.

    \b
    Examples:
      electionlab advise etcd --members 5 --round-trip 12/70/140 --loss 1% --fsync p50=8,p99=60
      electionlab advise etcd --fsync p99=25ms --current 250/2500 --observed 4
      electionlab advise consul --pause p50=50ms,p99=600ms --pauses-per-hour 2
      electionlab advise kubernetes --api-outage 5s:30s --api-outages-per-hour 0.01
      electionlab advise etcd-client --pause p50=200ms,p99=3s --pauses-per-hour 1
    """  # noqa: D301
    check_output_files(plot=plot, csv=csv)
    if system not in SYSTEMS:
        raise no_such("system", system, SYSTEMS)
    result = _call_advise(
        system,
        metrics=[_read_metrics_page(path) for path in metrics] if metrics else None,
        round_trip_ms=_round_trips(round_trip) if round_trip else None,
        regions=regions.split(",") if regions else None,
        loss_probability=probability("--loss", loss),
        settings=[_parse_setting("--setting", system, text) for text in setting]
        if setting
        else None,
        current=_parse_setting("--current", system, current) if current else None,
        **measurements,
    )
    if as_json:
        print_json(result.to_dict())
    else:
        print_lines(str(result))
    write_table(csv, result.to_frame)
    if plot is not None:
        save_plot(result.plot, plot)
    if result.recommended is None:
        raise typer.Exit(1)


def _call_advise(system: str, **given: Any) -> Advice:
    """Calls `advice.advise`, and replaces the parameter names in its errors with CLI flags."""
    try:
        return advice.advise(system, **given)
    except ValueError as error:
        options = {
            **_PARAMETER_OF_OPTION,
            "round_trip": "round_trip_ms",
            "loss": "loss_probability",
        }
        flags = {name: "--" + option.replace("_", "-") for option, name in options.items()}
        text = re.sub(r"\w+_\w+|^\w+(?==)", lambda word: flags.get(word[0], word[0]), str(error))
        raise ValueError(text.replace("=None", "")) from None


def _read_metrics_page(path: Path) -> Path | str:
    if str(path) != "-":
        return path
    return read_input(MAX_BYTES).decode(errors="replace") + "\n"


def _round_trips(texts: list[str]) -> Any:
    name, named = "--round-trip", [text.partition("=") for text in texts]
    if all("/" in pair and time for pair, _, time in named):
        return {pair: measurement(name, time) for pair, _, time in named}
    if len(texts) > 1:
        raise ValueError(f"{name} {texts!r}: each must name two regions, such as east/west=70ms")
    if ";" in texts[0]:
        return [[duration_ms(name, time) for time in row.split(",")] for row in texts[0].split(";")]
    times = [measurement(name, time) for time in re.split(r"/|,(?=\d)", texts[0])]
    return times if len(times) > 1 else times[0]


def _parse_setting(name: str, system: str, text: str) -> dict[str, Any]:
    default = SYSTEMS[system].default
    if text.count("/") != len(default) - 1:
        example = "/".join(SYSTEMS[system].values(default))
        raise ValueError(f"{name} {text!r}: must be {'/'.join(default)}, such as {example}")
    values = [round(duration_ms(name, value), 6) for value in text.split("/")]
    return dict(zip(default, (int(v) if v.is_integer() else v for v in values), strict=True))
