"""The result of `advise`: a table of settings, a recommendation and the assumptions."""

from __future__ import annotations

import dataclasses
import math
import textwrap
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.json_data import json_dict
from electionlab._util.text import aligned, counted, wrapped
from electionlab._util.untrusted import shown
from electionlab.sweeps.choice import (
    ACCEPTABLE,
    UNFINISHED,
    Setting,
    cell,
    choose,
    negligible,
    rate,
    verdict,
)
from electionlab.sweeps.estimates import Estimate
from electionlab.tools.advise.conditions import duration
from electionlab.tools.advise.observed import FACTOR, Observed
from electionlab.tools.advise.systems import SYSTEMS
from electionlab.tools.advise.vendors import VendorRule

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

#: A failover that is faster by only this share is not worth a less stable cluster in production.
_TIE = 0.1
_CAUSES = {
    "network": "packet loss and latency",
    "disk": "slow fsyncs",
    "pause": "process pauses",
    "api": "outages of {service}",
}
_COMPARISONS = {
    "agrees": f"The count is within a factor of {FACTOR} of that range, apart from its noise.",
    "more": "Unless restarts explain the difference, the table is missing a cause. Look for it in "
    "the logs of the old leaders.",
    "fewer": "The table is too pessimistic, or the cluster runs a longer timeout.",
    "unknown": "That is too little to confirm or refute the table.",
}


def _cell_in_seconds(ms: float) -> str:
    return f"{ms / 1000:.{2 if ms < 9995 else 1}f}" if math.isfinite(ms) else "never"


def _paragraph(text: str, indent: str = "") -> str:
    return "\n".join(wrapped(text, indent=indent))


@dataclasses.dataclass(frozen=True, kw_only=True)
class Row:
    """One choice of timeout settings, with its estimated failover time and stability.

    Each estimate has a ``value``, and an interval from ``low`` to ``high``.

    Attributes:
        setting: The settings by name, with times in ms, except for ``ttl_s``.
        config: The settings as you write them in the system's flags or configuration file.
        failover_median_ms: The median time from a crash of the leader to the next leader.
        failover_p99_ms: The 99th percentile of that time.
        needless_per_month: How often in 30 days a leader loses its role without having crashed.
            If a time has only one percentile, the interval also covers the plausible tails.
        needless_by_cause: `needless_per_month`, split into "network", "disk", "pause" and "api".
        main_cause: The one of these whose interval has the highest upper end.
        needless_with_heavy_tails: `needless_per_month` if delays beyond the measured percentiles
            follow a power law.
        messages_per_minute: The messages of an idle cluster, including replies.
        writes_per_minute: For Kubernetes, the writes to the lease.
        objection: Why the setting is not recommended regardless of its costs, or "".
    """

    setting: dict[str, int]
    config: str
    failover_median_ms: Estimate
    failover_p99_ms: Estimate
    needless_per_month: Estimate
    needless_by_cause: dict[str, float]
    main_cause: str
    needless_with_heavy_tails: float
    messages_per_minute: Estimate
    writes_per_minute: Estimate | None
    objection: str


def _as_setting(row: Row) -> Setting:
    """Returns what the choice of a setting looks at."""
    objection = "advised against" if row.objection else ""
    if not math.isfinite(row.failover_p99_ms.value):
        objection = UNFINISHED
    return Setting(row.setting, row.failover_median_ms, row.needless_per_month, objection=objection)


@explained
@dataclasses.dataclass(frozen=True, kw_only=True, repr=False)
class Advice:
    """The result of `advise`, which compares timeout settings and recommends one of them.

    Print it to see the comparison as a table.

    Attributes:
        system: The system's name, as passed to `advise`.
        members: The number of members.
        rows: The settings that were tried, with their costs.
        tolerated_per_month: The number of needless leader changes a month that is acceptable.
        assumptions: What the numbers rest on, as sentences.
        guesses: What stands in for the missing measurements that decide stability, as phrases.
        warnings: Reasons to distrust the numbers, and what the recommended setting would break.
        disk_problem: Why the disk needs attention before any timeout does, or "".
        vendor_rules: What the product's own documentation asks for.
        current: The setting that the cluster runs now, or None if it is unknown.
        observed: The leader changes that the cluster really had, or None if they are unknown.
    """

    system: str
    members: int
    rows: tuple[Row, ...]
    tolerated_per_month: float
    assumptions: tuple[str, ...]
    guesses: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    disk_problem: str = ""
    vendor_rules: tuple[VendorRule, ...] = ()
    current: dict[str, int] | None = None
    observed: Observed | None = None

    @property
    def running(self) -> Row | None:
        """The row of the current setting or else of the default, or None if it was not tried."""
        setting = self.current or SYSTEMS[self.system].default
        return next((row for row in self.rows if row.setting == setting), None)

    @property
    def unexplained(self) -> bool:
        """Whether the cluster had far more leader changes than the table predicts."""
        row, observed = self.running, self.observed
        return bool(row and observed and observed.compare(row.needless_per_month) == "more")

    @property
    def comparison(self) -> str:
        """A text that puts the observed leader changes beside the predicted ones, or ""."""
        if self.observed is None:
            return ""
        observed, row = f"Observed leader changes: {self.observed}.", self.running
        if row is None:
            return f"{observed} Give your current setting to compare that with the table."
        guess = "" if self.current else ", if you run this default"
        return (
            f"{observed} Predicted: {cell(row.needless_per_month, rate)} a month at "
            f"{self.label(row)}{guess}. "
            + _COMPARISONS[self.observed.compare(row.needless_per_month)]
        )

    def _choose(self, rows: Sequence[Row]) -> Row | None:
        settings = [_as_setting(row) for row in rows]
        best = choose(settings, self.tolerated_per_month, tie=_TIE)
        return rows[settings.index(best)] if best else None

    @property
    def recommended(self) -> Row | None:
        """The setting with the fastest failover among those that are stable enough, or None.

        A setting is stable enough if the upper estimate of its needless leader changes is at most
        `tolerated_per_month`. There is none if the observed changes refute the table.
        """
        return None if self._is_refuted else self._choose(self.rows)

    @property
    def _is_refuted(self) -> bool:
        """Whether the count contradicts the table, or its best setting has failed in practice."""
        row, observed = self.running, self.observed
        if (
            row
            and observed
            and self.current
            and observed.compare(row.needless_per_month) == "fewer"
        ):
            return True
        if not (observed and observed.exceeds(self.tolerated_per_month)):
            return False
        # Without the row of the running setting, nothing shows that the table explains the count.
        return (
            not row or self.unexplained or row.needless_per_month.high <= self.tolerated_per_month
        )

    def _main_cause(self, row: Row) -> str:
        return _CAUSES[row.main_cause].format(service=SYSTEMS[self.system].service)

    def label(self, row: Row) -> str:
        """Returns the values of a row's settings as a short label, such as "100/1000"."""
        return "/".join(SYSTEMS[self.system].values(row.setting))

    @property
    def reason(self) -> str:
        """A text that explains why the recommended setting was chosen, or why there is none."""
        best, limit = self.recommended, self.tolerated_per_month
        goal = f"within {counted(limit, 'needless leader change')} a month"
        if self._is_refuted:
            steps = "the round trips (--round-trip) and the packet loss (--loss)"
            if service := SYSTEMS[self.system].service:
                steps = f"how long and how often {service} does not answer (--api-outage)"
            elif SYSTEMS[self.system].family == "etcd":
                steps = (
                    "fsyncs and round trips (curl MEMBER:2379/metrics | electionlab advise etcd -)"
                )
            return (
                "No setting is recommended, because the table does not explain the count that "
                f"you observe. Measure {steps}, and the pauses of the processes (--pause). If "
                "restarts caused some changes, count only the others in --observed."
            )
        if best is None:
            working = [row for row in self.rows if math.isfinite(row.failover_p99_ms.value)]
            if not working:
                return "None of these settings reliably elects a leader. Try longer timeouts."
            best = min(reversed(working), key=lambda row: row.needless_per_month.high)
            if best.objection:
                return f"No setting is recommended. {self.label(best)} {best.objection}."
            return (
                f"None of these settings stays {goal}. Even {self.label(best)} has up to "
                f"{rate(best.needless_per_month.high)}, so reduce the {self._main_cause(best)} "
                "first."
            )
        median = best.failover_median_ms.value
        claim = (
            f"replaces a crashed leader in {duration(median)} "
            f"(p99 {duration(best.failover_p99_ms.value)}) and stays {goal}."
        )
        parts = [f"It {claim}"]
        if self.guesses:
            assumed = "; ".join(self.guesses)
            parts = [f"For lack of measurements, we assumed: {assumed}. If that holds, it {claim}"]
        if self.unexplained:
            parts.append("That leaves out whatever causes the changes that you observe.")
        if faster := [
            row for row in self.rows if (1 + _TIE) * row.failover_median_ms.value < median
        ]:
            rival = min(reversed(faster), key=lambda row: row.needless_per_month.high)
            if (most := rival.needless_per_month.high) > limit:
                parts.append(
                    f"The faster setting {self.label(rival)} risks up to {rate(most)} a month, "
                    f"mostly from {self._main_cause(rival)}."
                )
            elif rival.objection:
                parts.append(f"The faster setting {self.label(rival)} {rival.objection}.")
        for row in self.rows:
            is_acceptable = verdict(_as_setting(row), limit) == ACCEPTABLE
            if is_acceptable and row.failover_median_ms.value < median:
                parts.append(f"{self.label(row)} is slightly faster, but no more stable.")
        if best.needless_with_heavy_tails > limit:
            safe = self._choose([r for r in self.rows if r.needless_with_heavy_tails <= limit])
            parts.append(
                f"If the tails beyond your percentiles are heavy, {self.label(best)} has "
                f"{rate(best.needless_with_heavy_tails)} a month"
                + (f", and you need {self.label(safe)}." if safe else ".")
            )
        return " ".join(parts)

    def to_dict(self) -> dict[str, Any]:
        """Returns the advice as the dict that ``--json`` prints."""
        best = self.recommended and dataclasses.asdict(self.recommended)
        observed = self.observed and {**vars(self.observed), "per_month": self.observed.per_month}
        return json_dict(
            {
                **dataclasses.asdict(self),
                "observed": observed,
                "comparison": self.comparison,
                "recommended": best,
                "reason": self.reason,
            }
        )

    def to_frame(self) -> pd.DataFrame:
        """Returns a DataFrame with one row per setting.

        Each estimate NAME has two more columns, NAME_low and NAME_high, that hold its interval.
        """
        import pandas as pd

        records = []
        for row in self.rows:
            record: dict[str, Any] = {**row.setting, "recommended": row is self.recommended}
            for name, one in vars(row).items():
                if isinstance(one, Estimate):
                    record |= {name: one.value, f"{name}_low": one.low, f"{name}_high": one.high}
            records.append({**record, "needless_with_heavy_tails": row.needless_with_heavy_tails})
        return pd.DataFrame(records)

    def plot(self, *, ax: Axes | None = None, size: Size | None = None) -> Axes:
        """Draws the median failover against the needless changes, as `Tradeoff.plot` does."""
        from electionlab.plot.tradeoff import Mark, plot_tradeoff

        best, system = self.recommended, SYSTEMS[self.system]
        title = "None of these settings can be recommended"
        if best:
            time = duration(best.failover_median_ms.value)
            title = f"The recommended setting, {self.label(best)}, fails over in {time}"
        marks = [
            Mark(
                row.failover_median_ms,
                row.needless_per_month,
                label=self.label(row) + (" (default)" if row.setting == system.default else ""),
                objection=_as_setting(row).objection,
                is_best=row is best,
                other_rate=row.needless_with_heavy_tails,
            )
            for row in self.rows
        ]
        return plot_tradeoff(
            marks,
            x_label="needless leader changes a month",
            y_label="median time without a leader (ms)",
            title=title,
            caption=f"{system.title}, {counted(self.members, 'member')}",
            labels_name=" / ".join(system.default),
            other_name="if tails are heavy",
            limit=self.tolerated_per_month,
            floor=negligible(self.tolerated_per_month),
            joined=False,
            ax=ax,
            size=size,
        )

    @property
    def table_text(self) -> str:
        """A text table of each setting's failover time, leader changes and message rate."""
        default, traffic = SYSTEMS[self.system].default, "messages"
        if self.system == "kubernetes":
            traffic = "writes"
        cells = [
            ["", "no leader after", "", "needless changes", "if tails", traffic],
            ["   setting", "crash: median, s", "p99, s", "a month", "are heavy", "a minute"],
        ]
        for row in self.rows:
            mark = "-> " if row is self.recommended else "   "
            now = " (now)" if row.setting == self.current else ""
            cells.append(
                [
                    mark + self.label(row) + ("*" if row.setting == default else "") + now,
                    cell(row.failover_median_ms, _cell_in_seconds),
                    cell(row.failover_p99_ms, _cell_in_seconds),
                    cell(row.needless_per_month, rate),
                    rate(row.needless_with_heavy_tails),
                    cell(row.writes_per_minute or row.messages_per_minute, "{:.0f}".format),
                ]
            )
        lines = aligned(cells).splitlines()
        key = f"Setting: {'/'.join(default)} (* default)."
        intervals = "Intervals are in parentheses, unless both ends round to the value shown."
        return "\n".join([*lines, "", key, intervals])

    def __repr__(self) -> str:
        members = counted(self.members, "member")
        parts = [f"{SYSTEMS[self.system].title} with {members}"]
        parts += [_paragraph(self.disk_problem), self.table_text, _paragraph(self.comparison)]
        if self.recommended:
            until = " while the disk is this slow" if self.disk_problem else ""
            parts.append(f"Recommended{until}:\n{textwrap.indent(self.recommended.config, '  ')}")
        parts += map(_paragraph, (self.reason, *(f"Warning: {text}" for text in self.warnings)))
        lists = {"The vendor's rules:": self.vendor_rules, "Assumptions:": self.assumptions}
        for title, items in lists.items():
            parts.append(
                "\n".join([title, *(_paragraph(f"- {shown(str(i))}", "  ") for i in items)])
            )
        return "\n\n".join(filter(None, parts))
