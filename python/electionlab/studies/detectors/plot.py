"""Plots detection time against the rate of false alarms, for several failure detectors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from electionlab._util.optional import require

require("matplotlib")

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.lines import Line2D

from electionlab.plot import charts, sizes, style
from electionlab.plot.sizes import Size
from electionlab.sweeps.plot_text import describe_links, links_between

if TYPE_CHECKING:
    from electionlab.studies.detectors.curve import DetectorCurve

# These colours are from the colour-blind-safe palette of Okabe and Ito (2008). Each detector also
# gets its own marker, so that curves can be told apart in greyscale.
_STYLES = {
    "fixed": ("#000000", "o", "fixed timeout"),
    "nfd_s": (charts.COLOURS[0], "s", "NFD-S"),
    "nfd_e": (charts.COLOURS[2], "^", "NFD-E"),
    "phi": (charts.COLOURS[1], "D", "phi accrual"),
}


@sizes.sized
def draw_detector_curve(
    curve: DetectorCurve, *, ax: Axes | None = None, size: Size | None = None
) -> Axes:
    """Draws the detectors' curves; see `electionlab.studies.plot_detector_curve`."""
    ax = style.axes_or_new(ax, 5.6, 4.2)
    entries: list[tuple[Artist, str]] = []
    for detector in curve.detectors:
        colour, mark, name = _STYLES[detector]
        lines = curve.figures[curve.figures["detector"] == detector].sort_values("value")
        x, y = lines["detection_ms"].to_numpy(), lines["mistakes_per_s"].to_numpy()
        low, high = lines["mistakes_low_per_s"].to_numpy(), lines["mistakes_high_per_s"].to_numpy()
        seen = y > 0
        # The mean is a lower bound if some crashes were never detected.
        late = lines["undetected"].to_numpy() > 0
        _draw_lower_bounds(ax, x[late], np.where(seen, y, high)[late], colour)
        ax.errorbar(
            x[seen],
            y[seen],
            xerr=np.maximum(
                0.0,
                [
                    x[seen] - lines["detection_low_ms"].to_numpy()[seen],
                    np.where(late, 0.0, lines["detection_high_ms"].to_numpy() - x)[seen],
                ],
            ),
            yerr=np.maximum(0.0, [y[seen] - low[seen], high[seen] - y[seen]]),
            color=colour,
            marker=mark,
            markersize=5,
            linewidth=1.2,
            elinewidth=0.8,
            capsize=1.5,
        )
        ax.plot(
            x[~seen],
            high[~seen],
            linestyle="",
            marker="v",
            markersize=6,
            markerfacecolor="#FFFFFF",
            markeredgecolor=colour,
        )
        values = ", ".join(f"{v:g}" for v in (lines["value"].iloc[0], lines["value"].iloc[-1]))
        parameter = lines["parameter"].iloc[0]
        entries.append(
            (
                Line2D([], [], color=colour, marker=mark, markersize=5, linewidth=1.2),
                f"{name}\n{parameter}\n{values.replace(', ', ' to ')}",
            )
        )
    _draw_closed_form(ax, curve, entries)
    if (curve.figures["mistakes"] == 0).any():
        none = Line2D([], [], linestyle="", marker="v", markersize=6, color="#FFFFFF")
        none.set_markeredgecolor(style.GREY)
        entries.append((none, "no mistake seen:\n95 % upper limit"))
    title = "Faster detection causes more false alarms"
    if bounds := int((curve.figures["undetected"] > 0).sum()):
        arrow = Line2D([], [], color=style.GREY, **charts.arrow("right", centred=True))
        entries.append((arrow, "some crashes undetected:\nlower bound"))
        title += f"\n(detection time is a lower bound for {bounds} of {len(curve.figures)} points)"
    charts.set_log_scale(ax, "x", curve.figures["detection_ms"])
    ax.set_yscale("log")
    ax.set_ylim(_lowest_rate(curve) / 5)
    charts.label_axes(ax, "mean detection time of a crash (ms)", "mistakes per second (1 / T_MR)")
    charts.show_legend(ax, entries)
    charts.write_heading(ax, title, _caption(curve))
    return ax


def _draw_lower_bounds(ax: Axes, x: Any, y: Any, colour: str) -> None:
    """Draws arrows to the right."""
    look = {"color": colour, "gid": "lower-bound", "clip_on": False, **charts.arrow("right")}
    for time, rate in zip(x, y, strict=True):
        ax.plot(time, rate, **look)


def _lowest_rate(curve: DetectorCurve) -> float:
    """Returns the smallest positive false alarm rate, which is used to scale the y axis.

    The upper confidence limits of the rates count too.
    """
    rates = curve.figures[["mistakes_per_s", "mistakes_high_per_s"]].to_numpy()
    return float(rates[rates > 0].min())


def _draw_closed_form(ax: Axes, curve: DetectorCurve, entries: list[tuple[Artist, str]]) -> None:
    lines = curve.figures[curve.figures["detector"] == "nfd_s"].sort_values("value")
    points = [
        (x, curve.nfd_s(v)) for x, v in zip(lines["detection_ms"], lines["value"], strict=True)
    ]
    known = [(x, q.mistakes_per_s) for x, q in points if q is not None and q.mistakes_per_s > 0]
    if known:
        ax.plot(
            *zip(*known, strict=True),
            color="#56B4E9",
            linestyle=(0, (4, 2)),
            linewidth=2.2,
            zorder=1.5,
        )
        handle = Line2D([], [], color="#56B4E9", linestyle=(0, (4, 2)), linewidth=2.2)
        entries.append((handle, "NFD-S, closed form"))


def _caption(curve: DetectorCurve) -> str:
    lines = curve.figures
    n = curve.network
    trials = int(lines["trials"].max())
    seconds = lines["observed_s"].max() / trials
    links = describe_links(links_between(n.to_config(), [(1, 2), (2, 1)]))
    return (
        f"heartbeat {curve.heartbeat_interval_ms:g} ms, {links[0]}, "
        f"{links[1] or '0 % loss'}; {trials:,} trials of {seconds:g} s, "
        f"seed {curve.seed}"
    )
