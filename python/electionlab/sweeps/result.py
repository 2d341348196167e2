"""The result of a sweep: parameter values, trials, and statistics with confidence intervals."""

from __future__ import annotations

import dataclasses
import hashlib
import itertools
import json
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, cast, overload

import numpy as np
import numpy.typing as npt

from electionlab._core import __version__, trial_measures
from electionlab._util import untrusted
from electionlab._util.call_errors import explained
from electionlab._util.optional import require
from electionlab._util.validation import no_such, path_of, warn_direct_caller, whole_number
from electionlab.sweeps.chunks import FLAGS
from electionlab.sweeps.estimates import Estimate, Statistic, estimate, split_unit, summary
from electionlab.sweeps.points import Point, canonical_json, plain_value, shown

if TYPE_CHECKING:
    import os

    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size

Array = npt.NDArray[Any]
Columns = dict[str, Array]

_FORMAT = 1
_METADATA = b"electionlab.sweep"


def _joined(parts: Sequence[Array], kind: Any = None) -> Array:
    """Concatenates arrays into a read-only array. A single read-only array is not copied."""
    if len(parts) == 1 and not parts[0].flags.writeable:
        return parts[0]
    joined = np.concatenate(parts) if parts else np.empty(0, dtype=kind or np.float64)
    joined.flags.writeable = False
    return joined


@explained
@dataclasses.dataclass(frozen=True, eq=False, repr=False)
class Sweep:
    """The immutable result of `sweep`.

    Attributes:
        points: Its points, in order.
        seed: The sweep's random seed.
        version: The version of electionlab that ran it.
        common_random_numbers: Whether all points had the same seed.
        interrupted: Whether Ctrl-C ended it early.
    """

    points: tuple[Point, ...]
    seed: int
    version: str
    common_random_numbers: bool
    interrupted: bool
    # The results of the trials, grouped into batches. `_chunks[i]` lists the batches of `points[i]`
    # in order. Each batch is a pair: (number of its first trial, result columns).
    _chunks: tuple[tuple[tuple[int, Columns], ...], ...]
    # Maps a column's name to that column's values from all batches, joined into one array. `column`
    # fills this cache on first use.
    _cache: dict[str, Array] = dataclasses.field(default_factory=dict)

    @classmethod
    def of_chunks(
        cls,
        points: Sequence[Point],
        chunks: Sequence[Sequence[tuple[int, Columns]]],
        *,
        seed: int,
        version: str = __version__,
        common_random_numbers: bool = False,
        interrupted: bool = False,
    ) -> Sweep:
        """Builds a `Sweep` from finished trials.

        ``chunks[i]`` lists the batches of trials of ``points[i]``, in the order of their trial
        numbers.
        """
        return cls(
            tuple(points),
            seed,
            version,
            common_random_numbers,
            interrupted,
            tuple(tuple(each) for each in chunks),
        )

    # --- contents ---------------------------------------------------------------------------------

    @property
    def parameters(self) -> tuple[str, ...]:
        """The names of the swept parameters."""
        return tuple(self.points[0].values) if self.points else ()

    @property
    def measures(self) -> tuple[str, ...]:
        """The names of the measures that each trial has, such as "agreed_ms"."""
        return next((tuple(table) for each in self._chunks for _, table in each), ())

    @property
    def trials(self) -> tuple[int, ...]:
        """The number of trials for each combination of parameter values in `points`."""
        return tuple(sum(len(t["measured"]) for _, t in each) for each in self._chunks)

    def __len__(self) -> int:
        """The number of points, as in a loop. ``sum(result.trials)`` is the number of trials."""
        return len(self.points)

    def __repr__(self) -> str:
        count = f"{len(self.points)} point" + ("s" if len(self.points) != 1 else "")
        over = f" over {', '.join(self.parameters)}" if self.parameters else ""
        ended = "; interrupted" if self.interrupted else ""
        return f"Sweep({count}{over}; {sum(self.trials):,} trials; seed={self.seed}{ended})"

    def _elsewhere(self) -> dict[str, str]:
        return {name: f'column("{name}")' for name in self.measures}

    def _repr_html_(self) -> str:
        return str(self.to_frame().to_html(index=False, float_format=lambda v: f"{v:,.4g}"))

    def __iter__(self) -> Iterator[Sweep]:
        return (self[number] for number in range(len(self.points)))

    @overload
    def __getitem__(self, number: int) -> Sweep: ...
    @overload
    def __getitem__(self, number: str) -> Array: ...
    def __getitem__(self, number: int | str) -> Sweep | Array:
        """Returns a `Sweep` with only the trials of ``points[number]``. No data is copied.

        With the name of a measure, it returns that `column` of a sweep that has one point.
        """
        if isinstance(number, str):
            self.column(number)
            return self.column(number, point=self._one_point(None))
        if not isinstance(number, (int, np.integer)) or not (
            -len(self.points) <= number < len(self.points)
        ):
            if isinstance(number, (int, np.integer)):
                raise IndexError(f"point {number}: the number of points is {len(self.points)}")
            raise ValueError(
                f"point={number!r}: must be a whole number; use at() to select by value"
            )
        number = int(number) % len(self.points)
        trials = self.column("trial", point=number)
        starts = np.flatnonzero(np.diff(trials, prepend=-2) != 1)
        ends = [*starts[1:], trials.size][: starts.size]
        columns = {name: self.column(name, point=number) for name in self.measures}
        chunks = [
            (int(trials[a]), {name: column[a:b] for name, column in columns.items()})
            for a, b in zip(starts, ends, strict=True)
        ]
        return dataclasses.replace(
            self, points=(self.points[number],), _chunks=(tuple(chunks),), _cache={}
        )

    def at(self, **values: Any) -> Sweep:
        """Returns a new `Sweep` with only the trials that ran with the given parameter values.

        Args:
            values: The values by name. Write a dot as two underscores, as in
                ``network__loss_probability=0``.

        Raises:
            ValueError: A name was not swept, or no point has these values.
        """
        wanted = {name.replace("__", "."): value for name, value in values.items()}
        for name in wanted:
            if name not in self.parameters:
                raise ValueError(
                    f"{name}: was not swept; the swept parameters are {', '.join(self.parameters)}"
                )
        found = [
            number
            for number, point in enumerate(self.points)
            if all(plain_value(point.values[n]) == plain_value(v) for n, v in wanted.items())
        ]
        if not found:
            had = {n: list(dict.fromkeys(shown(p.values[n]) for p in self.points)) for n in wanted}
            raise ValueError(f"{wanted!r}: no point has these values; the points have {had}")
        return dataclasses.replace(
            self,
            points=tuple(self.points[k] for k in found),
            _chunks=tuple(self._chunks[k] for k in found),
            _cache={},
        )

    def column(self, name: str, *, point: int | None = None, measured: bool = False) -> Array:
        """Returns one measure of all trials as a read-only array, in the order of `points`.

        Args:
            name: One of `measures`, or "trial" or "point" for their numbers.
            point: Return only the trials of the point with this index.
            measured: Omit trials that measured nothing. If there are any, the result is a copy.

        Returns:
            An array of float64, int64 or uint8. Times are in ms, and NaN if the trial ended before
            the event.

        Raises:
            ValueError: There is no such measure.
        """
        if name not in (*self.measures, "trial", "point"):
            raise no_such("measure", name, self.measures)
        if name not in self._cache:
            self._cache[name] = self._join(name)
        values = self._cache[name]
        if point is not None:
            point = whole_number("point", point, 0, len(self.points) - 1)
            ends = np.cumsum((0, *self.trials))
            values = values[ends[point] : ends[point + 1]]
        if measured and name != "measured":
            flags = self.column("measured", point=point)
            if not flags.all():
                values = values[flags == 1]
        return values

    def _join(self, name: str) -> Array:
        if name == "point":
            return _joined([np.repeat(np.arange(len(self.points)), self.trials)])
        if name == "trial":
            parts = [
                np.arange(first, first + len(table["measured"]), dtype=np.int64)
                for each in self._chunks
                for first, table in each
            ]
            return _joined(parts, np.int64)
        joined = _joined([table[name] for each in self._chunks for _, table in each])
        at = 0
        # `joined` now holds a copy of every batch's values. Replace the batches' own arrays with
        # NumPy views into `joined`, so that the values are not stored twice.
        for each in self._chunks:
            for _, table in each:
                size = len(table[name])
                table[name] = joined[at : at + size]
                at += size
        return joined

    @property
    def digest(self) -> str:
        """A hash of all settings and trials as 64 hex digits. Equal results have equal digests."""
        found = hashlib.sha256(canonical_json([self._about(), self.measures]).encode())
        for name in ("point", "trial", *self.measures):
            column = self.column(name)
            found.update(column.astype(column.dtype.newbyteorder("<"), copy=False).tobytes())
        return found.hexdigest()

    # --- statistics -------------------------------------------------------------------------------

    def estimate(
        self, measure: str, statistic: Statistic = "median", *, point: int | None = None
    ) -> Estimate:
        """Estimates a statistic and its 95% confidence interval for one parameter combination.

        Args:
            measure: The name of the measure.
            statistic: A quantile ("median", "p99" or a probability), "share", "mean", or a function
                of an array. Quantiles use order statistics and count trials without a value as the
                slowest. "share" is the fraction of trials above 0, with Wilson's interval. "mean"
                uses Student's t and a function uses the bootstrap; both ignore trials without a
                value.
            point: The index of the point. It is needed if there are several.

        Returns:
            The estimate. If too many trials ended without a value, it is NaN, and a
            ``UsageWarning`` says how many.

        Raises:
            ValueError: There is no such measure, statistic or point.
        """
        self.column(measure)
        point = self._one_point(point)
        values = self.column(measure, point=point, measured=True)
        figure = estimate(values, statistic, seed=self.seed)
        if math.isnan(figure.value):
            self._warn_unknown(measure, point)
        return figure

    def _one_point(self, point: int | None) -> int:
        """Validates the index of a point. It may be None only if there is no choice."""
        if point is None and len(self.points) > 1:
            raise ValueError(
                f"point: the sweep has {len(self.points)} points over "
                f"{', '.join(self.parameters)}; choose one with at() or by its index, or use "
                "estimates() for all"
            )
        return whole_number("point", 0 if point is None else point, 0, len(self.points) - 1)

    def _warn_unknown(self, measure: str, point: int) -> None:
        """Says why a statistic of a measure is NaN."""
        values = self.points[point].values
        where = "".join(f" at {name}={value!r}" for name, value in values.items())
        column = self.column(measure, point=point).astype(np.float64)
        measured = self.column("measured", point=point) == 1
        unfinished = np.count_nonzero(np.isnan(column[measured]))
        why = (
            f"{unfinished:,} of {column.size:,} trials ended before that happened; the "
            "experiment's horizon_ms limits them"
            if unfinished
            else f"none of the {column.size:,} trials measured anything"
        )
        for name, value in values.items():
            if name == "election_timeout_ms" and isinstance(value, (int, float)):
                why += ". A single number is a fixed timeout; sweep ranges as [(150, 300), ...]"
        warn_direct_caller(f"{measure} is unknown{where}: {why}")

    def estimates(self, measure: str, statistic: Statistic = "median") -> pd.DataFrame:
        """Returns a DataFrame that gives the statistic for each combination of swept values.

        Raises:
            ValueError: There is no such measure or statistic.
        """
        require("pandas")
        import pandas as pd

        _, unit = split_unit(measure)
        lines = []
        for number in range(len(self.points)):
            figure = self.estimate(measure, statistic, point=number)
            lines.append(
                {
                    f"value{unit}": figure.value,
                    f"low{unit}": figure.low,
                    f"high{unit}": figure.high,
                    "trials": figure.trials,
                    "missing": figure.missing,
                }
            )
        return pd.concat([self._swept(), pd.DataFrame(lines)], axis=1)

    def ecdf(self, measure: str, *, point: int | None = None) -> tuple[Array, Array]:
        """Returns a measure's empirical distribution function for one parameter combination.

        Returns:
            The distinct values in ascending order, and the fraction of trials at or below each. The
            last fraction is below 1 if some trials have no value.
        """
        point = self._one_point(point)
        values = self.column(measure, point=point, measured=True).astype(np.float64)
        known = values[~np.isnan(values)]
        x, counts = np.unique(known, return_counts=True)
        return x, np.cumsum(counts) / max(values.size, 1)

    # --- tables -----------------------------------------------------------------------------------

    def _swept(self) -> pd.DataFrame:
        """Returns a table with one row for each combination of swept parameter values."""
        require("pandas")
        import pandas as pd

        return pd.DataFrame(
            {
                name: [shown(point.values[name]) for point in self.points]
                for name in self.parameters
            },
            index=range(len(self.points)),
        )

    def to_frame(self, per: str = "point") -> pd.DataFrame:
        """Returns the result as a pandas DataFrame.

        Args:
            per: With "point", there is one row per point and one statistic per requested measure
                (elected_ms and agreed_ms by default). It is the median of a time, the mean of a
                count, or the share of trials. "all" includes every measure. It adds the mean, the
                99th percentile and the number of missing values for times, and the share of trials
                above 0 for counts. With "trial", there is one row per trial with all measures.

        Returns:
            The swept values, the number of trials, and each statistic with its 95% confidence
            limits, as in agreed_p50_ms, agreed_p50_low_ms and agreed_p50_high_ms. "all" adds the
            point's number and seed, and "trial" the point and trial numbers. Ranges appear as text,
            such as "150-300".

        Raises:
            ValueError: ``per`` is none of these.
        """
        require("pandas")
        import pandas as pd

        if per not in ("point", "all", "trial"):
            raise ValueError(f"per={per!r}: must be 'point', 'all' or 'trial'")
        swept = self._swept()
        if per == "trial":
            place = self.column("point")
            columns: dict[str, Any] = {"point": place}
            for name in self.parameters:
                cells = swept[name]
                if pd.api.types.is_numeric_dtype(cells.dtype):
                    columns[name] = cells.to_numpy()[place]
                else:
                    names = list(dict.fromkeys(cells))
                    codes = np.array([names.index(cell) for cell in cells], dtype=np.int64)
                    columns[name] = pd.Categorical.from_codes(
                        cast("Any", codes[place]), categories=cast("Any", names)
                    )
            columns["trial"] = self.column("trial")
            columns.update({name: self.column(name) for name in self.measures})
            return pd.DataFrame(columns, copy=False)
        every = per == "all"
        names = [name for name in self.measures if name != "from_ms"] if every else self._asked()
        lines = []
        for number, trials in enumerate(self.trials):
            line: dict[str, Any] = {"trials": trials}
            for name in names:
                values = self.column(name, point=number, measured=name not in FLAGS)
                figures = summary(name, values, every=every)
                if not every and math.isnan(next(iter(figures.values()))):
                    self._warn_unknown(name, number)
                line.update(figures)
            lines.append(line)
        frame = pd.concat([swept, pd.DataFrame(lines)], axis=1)
        if every:
            frame.insert(0, "point", range(len(self.points)))
            frame.insert(list(frame.columns).index("trials"), "seed", [p.seed for p in self.points])
        return frame

    def _asked(self) -> list[str]:
        """Returns the measures that `to_frame` shows by default.

        These are the measures that the caller selected. If the sweep kept all measures, they are
        elected_ms and agreed_ms.
        """
        if set(self.measures) == set(trial_measures):
            return ["elected_ms", "agreed_ms"]
        return [name for name in self.measures if name not in FLAGS]

    def _about(self) -> dict[str, Any]:
        """Returns the result's metadata (everything except the trials) as plain data."""
        return {
            "format": _FORMAT,
            "seed": self.seed,
            "version": self.version,
            "common_random_numbers": self.common_random_numbers,
            "interrupted": self.interrupted,
            "points": [
                {
                    "values": {n: plain_value(v) for n, v in point.values.items()},
                    "id": point.id,
                    "seed": point.seed,
                    "definition": point.definition,
                }
                for point in self.points
            ],
        }

    def to_parquet(self, path: str | os.PathLike[str]) -> None:
        """Saves the result as a Parquet file. Equal results give identical files.

        The columns are those of ``to_frame("trial")``. The metadata holds the points, the seed and
        the version. This method needs pyarrow (``pip install electionlab[parquet]``).
        """
        require("pyarrow")
        import pyarrow as pa
        from pyarrow import parquet

        target = path_of("path", path)
        table = pa.Table.from_pandas(self.to_frame("trial"), preserve_index=False)
        about = json.dumps(self._about())
        table = table.replace_schema_metadata({_METADATA: about.encode()})
        parquet.write_table(table, target, compression="zstd")

    @classmethod
    def read_parquet(cls, path: str | os.PathLike[str]) -> Sweep:
        """Loads a sweep result from a Parquet file that `to_parquet` wrote.

        Swept values that were not plain data are loaded as strings.

        Raises:
            ValueError: The file is damaged or is not a sweep result.
        """
        require("pyarrow")
        import pyarrow as pa
        from pyarrow import parquet

        source = path_of("path", path)
        untrusted.require_regular_file(source.stat(), source)
        try:
            size = parquet.read_metadata(source)
            if size.num_rows * size.num_columns * 8 > 10**9 + 1000 * source.stat().st_size:
                raise ValueError(f"{size.num_rows:,} trials are too many for a file of its size")
            # Read only the numeric columns, because a malicious file could exhaust the memory with
            # one long string that is repeated in every row.
            schema = parquet.read_schema(source)
            untrusted.check_printable("a column", schema.names)
            numeric = [field.name for field in schema if pa.types.is_primitive(field.type)]
            table = parquet.read_table(source, columns=numeric)
            about = untrusted.parse_json((schema.metadata or {})[_METADATA])
            untrusted.check_printable("a name", about)
            if about["format"] != _FORMAT:
                raise ValueError(f"has format {about['format']}, not {_FORMAT}")
            points = tuple(
                Point(
                    {n: tuple(v) if isinstance(v, list) else v for n, v in p["values"].items()},
                    p["id"],
                    p["seed"],
                    p["definition"],
                )
                for p in about["points"]
            )
            skipped = {"point", "trial", *(points[0].values if points else ())}
            columns = {
                name: table.column(name).to_numpy()
                for name in table.column_names
                if name not in skipped
            }
            numbers, trials = (table.column(n).to_numpy() for n in ("point", "trial"))
            if "measured" not in columns:
                raise ValueError("it has no column 'measured'")
            chunks: list[list[tuple[int, Columns]]] = [[] for _ in points]
            if numbers.size:
                breaks = (np.diff(numbers, prepend=-1) != 0) | (np.diff(trials, prepend=-2) != 1)
                starts = np.flatnonzero(breaks)
                for a, b in zip(starts, [*starts[1:], numbers.size], strict=True):
                    part = {name: column[a:b] for name, column in columns.items()}
                    chunks[int(numbers[a])].append((int(trials[a]), part))
            return cls.of_chunks(
                points,
                chunks,
                seed=about["seed"],
                version=about["version"],
                common_random_numbers=about["common_random_numbers"],
                interrupted=about["interrupted"],
            )
        except (
            pa.ArrowException, OSError, KeyError, IndexError, TypeError, ValueError, AttributeError
        ) as error:  # fmt: skip
            text = str(error).splitlines()[0] if str(error) else type(error).__name__
            text = untrusted.shown(text, 300)
            raise ValueError(f"path={str(source)!r}: is not a sweep result ({text})") from None

    # --- joining ----------------------------------------------------------------------------------

    def __add__(self, other: Any) -> Sweep:
        """Combines two sweep results into one that has the parameter values and trials of both.

        Raises:
            ValueError: Seed, version, measures or swept names differ, or both have the same trials.
        """
        if not isinstance(other, Sweep):
            return NotImplemented
        for name in ("seed", "version", "common_random_numbers", "measures", "parameters"):
            mine, theirs = getattr(self, name), getattr(other, name)
            if mine != theirs and not (name == "measures" and (not mine or not theirs)):
                raise ValueError(f"{name}: {mine!r} and {theirs!r} do not match")
        points = list(self.points)
        chunks = [list(each) for each in self._chunks]
        places = {point.id: number for number, point in enumerate(points)}
        for point, each in zip(other.points, other._chunks, strict=True):
            if point.id not in places:
                places[point.id] = len(points)
                points.append(point)
                chunks.append([])
            place = places[point.id]
            merged = sorted([*chunks[place], *each], key=lambda chunk: chunk[0])
            for (first, table), (after, _) in itertools.pairwise(merged):
                if first + len(table["measured"]) > after:
                    raise ValueError(
                        f"trials: both have trial {after} of point {point.values or place!r}; use "
                        "first_trial= to run others"
                    )
            chunks[place] = merged
        return Sweep.of_chunks(
            points,
            chunks,
            seed=self.seed,
            version=self.version,
            common_random_numbers=self.common_random_numbers,
            interrupted=self.interrupted or other.interrupted,
        )

    # --- plots ------------------------------------------------------------------------------------

    def plot_ecdf(self, measure: str, *, ax: Axes | None = None, **options: Any) -> Axes:
        """Plots a measure's distribution for each setting; see `electionlab.sweeps.plot`."""
        from electionlab.sweeps.plot import plot_sweep_ecdf

        return plot_sweep_ecdf(self, measure, ax=ax, **options)

    def plot_lines(
        self,
        x: str,
        measure: str,
        statistic: Statistic = "median",
        *,
        formula: str | Callable[[Mapping[str, Any]], float] | None = None,
        pool: Sequence[str] = (),
        ax: Axes | None = None,
        size: Size | None = None,
    ) -> Axes:
        """Plots a statistic against one swept parameter; see `electionlab.sweeps.plot`."""
        from electionlab.sweeps.plot import plot_sweep_lines

        return plot_sweep_lines(
            self, x, measure, statistic, formula=formula, pool=pool, ax=ax, size=size
        )

    def plot_heatmap(
        self,
        x: str,
        y: str,
        measure: str,
        statistic: Statistic = "median",
        *,
        ax: Axes | None = None,
        size: Size | None = None,
    ) -> Axes:
        """Plots a statistic against two swept parameters; see `electionlab.sweeps.plot`."""
        from electionlab.sweeps.plot import plot_sweep_heatmap

        return plot_sweep_heatmap(self, x, y, measure, statistic, ax=ax, size=size)


__all__: Sequence[str] = ["Sweep"]
