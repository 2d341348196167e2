"""Saves the result of a sweep as a Parquet file, and loads it again.

The file has one row per trial. Its footer holds the points and the other metadata as JSON, with a
checksum. A file may come from a stranger, so the reader limits the memory that it can claim.
"""

from __future__ import annotations

import hashlib
import itertools
import json
import warnings
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from electionlab._util import untrusted
from electionlab._util.files import replacing
from electionlab._util.optional import require
from electionlab._util.validation import UsageWarning, user_stacklevel
from electionlab.sweeps import tables
from electionlab.sweeps.censoring import lower_bounds
from electionlab.sweeps.chunks import FLAGS, Columns, concatenate_read_only
from electionlab.sweeps.estimates import Array
from electionlab.sweeps.journal import is_journal
from electionlab.sweeps.leader_columns import LEADER_COLUMNS, from_arrow, members_of, to_labels
from electionlab.sweeps.points import Point, plain_value
from electionlab.sweeps.shared_samples import pack, unpack

if TYPE_CHECKING:
    from pathlib import Path

    import pyarrow as pa

    from electionlab.sweeps.result import Sweep

_FORMAT_VERSION = 1
_CHECKSUM_KEY = b"electionlab.sha256"
_METADATA_KEY = b"electionlab.sweep"
#: `write` converts and writes this many trials at a time.
_ROW_GROUP = 1 << 17
#: The characters in one column of a loaded result's table, which pads each label to the longest.
_MAX_LABEL_COLUMN = 10**8


def metadata(result: Sweep) -> dict[str, Any]:
    """Returns the result's metadata (everything except the trials) as plain data."""
    return {
        "format": _FORMAT_VERSION,
        "seed": result.seed,
        "version": result.version,
        "common_random_numbers": result.common_random_numbers,
        "interrupted": result.interrupted,
        "points": [
            {
                "values": {n: plain_value(v) for n, v in point.values.items()},
                "id": point.id,
                "seed": point.seed,
                "definition": point.definition,
                "experiment": point.experiment,
                "kind": point.kind,
                "code": point.code,
            }
            for point in result.points
        ],
    }


def _footer_checksum(text: bytes, result: Sweep) -> bytes:
    """Returns a checksum of what the checksums of a Parquet file's pages do not cover."""
    shape = json.dumps([result.metrics, result.trials]).encode()
    return hashlib.sha256(text + shape).hexdigest().encode()


# --- writing --------------------------------------------------------------------------------------


def write(result: Sweep, target: Path) -> None:
    """Writes the file. An existing one is replaced whole or not at all."""
    require("pyarrow")
    import pyarrow as pa
    from pyarrow import parquet

    coded = tables.swept_columns(result)
    labelled = [name for name in LEADER_COLUMNS if name in result.metrics]
    as_text = any(isinstance(members_of(point)[0], str) for point in result.points)
    groups = (
        pa.Table.from_pandas(tables.trial_frame(coded, columns), preserve_index=False)
        for columns in _row_groups(result, labels_as_text=as_text)
    )
    first = next(groups)
    # The type of the labels cannot be inferred from a group of rows without any leader.
    kind = pa.string() if as_text else pa.int64()
    schema = pa.schema([f.with_type(kind) if f.name in labelled else f for f in first.schema])
    schema = schema.with_metadata(_footer(result))
    with (
        replacing(target) as part,
        parquet.ParquetWriter(part, schema, compression="zstd", write_page_checksum=True) as writer,
    ):
        for table in itertools.chain([first], groups):
            writer.write_table(table.cast(schema))
    try:
        if target.is_file():
            with _opened(target) as file:
                _read_footer(file, target.stat().st_size)
    except (ValueError, OSError) as error:
        warnings.warn(
            f"{target.name} was written, but read_parquet will refuse it "
            f"({untrusted.shown(error, 300)}). pandas.read_parquet can read its trials",
            UsageWarning,
            stacklevel=user_stacklevel(),
        )


def _footer(result: Sweep) -> dict[bytes, bytes]:
    """Returns the entries of the file's footer, which are the metadata and their checksum."""
    about = {**metadata(result), "source_hash": result.source_hash}
    for number in np.flatnonzero(result.violated).tolist():
        trial, invariants = result._first_violation(number)
        about.setdefault("invariants", {})[f"{result.points[number].id}/{trial}"] = invariants
    text = json.dumps(pack(about)).encode()
    return {_METADATA_KEY: text, _CHECKSUM_KEY: _footer_checksum(text, result)}


def _row_groups(result: Sweep, *, labels_as_text: bool) -> Iterator[Columns]:
    """Yields all columns in at least one group of rows, whose sizes ignore the batches."""
    parts: list[Columns] = []
    rows = 0
    for point, each in enumerate(result._chunks):
        for first, table in each:
            at, size = 0, len(table["measured"])
            while at < size:
                if rows == _ROW_GROUP:
                    yield {
                        name: concatenate_read_only([part[name] for part in parts])
                        for name in parts[0]
                    }
                    parts, rows = [], 0
                end = min(size, at + _ROW_GROUP - rows)
                trial = np.arange(first + at, first + end, dtype=np.int64)
                part = {name: table[name][at:end] for name in result.metrics}
                for name in part.keys() & LEADER_COLUMNS:
                    part[name] = to_labels(part[name], result.points[point], as_text=labels_as_text)
                parts.append({"point": np.full_like(trial, point), "trial": trial, **part})
                rows, at = rows + end - at, end
    names = ("point", "trial", *result.metrics)
    yield {name: concatenate_read_only([part[name] for part in parts], np.int64) for name in names}


# --- reading --------------------------------------------------------------------------------------


def read(cls: type[Sweep], source: Path) -> Sweep:
    """Loads the file as a ``cls``, or raises a ValueError that says what is wrong with it."""
    require("pyarrow")
    import pyarrow as pa

    untrusted.require_regular_file(source.stat(), source)
    if is_journal(source):
        raise ValueError(
            f"path={str(source)!r}: is a journal, not a Parquet file. To get its trials, repeat "
            f"the sweep with save={str(source)!r} and resume=True"
        )
    try:
        return _load(cls, source)
    except untrusted.UntrustedFileError as error:
        raise ValueError(
            f"path={str(source)!r}: was not read, because it may not be safe to load "
            f"({untrusted.shown(error, 300)}). If you trust it, read it with pandas.read_parquet"
        ) from None
    except (
        pa.ArrowException,
        OSError,
        KeyError,
        IndexError,
        TypeError,
        ValueError,
        AttributeError,
        OverflowError,
    ) as error:
        text = str(error).splitlines()[0] if str(error) else type(error).__name__
        text = untrusted.shown(text, 300)
        raise ValueError(
            f"path={str(source)!r}: is not a sweep result, or is damaged ({text})"
        ) from None


def _load(cls: type[Sweep], source: Path) -> Sweep:
    """Loads the file. If it is damaged, any step may fail with an error of its own."""
    file_bytes = source.stat().st_size
    with _opened(source) as file:
        schema, about = file.schema_arrow, _read_footer(file, file_bytes)
    footer, table = schema.metadata, _read_table(source, schema)
    points = [_read_point(saved) for saved in about["points"]]
    columns = _read_metrics(table, schema.names, points)
    result = cls._from_chunks(
        points,
        _read_batches(table, columns, points, file_bytes),
        seed=about["seed"],
        version=about["version"],
        common_random_numbers=about["common_random_numbers"],
        interrupted=about["interrupted"],
        sources=str(about.get("source_hash", "")),
    )
    result._invariants.update(about.get("invariants", {}))
    # A damaged definition must fail here, and not when the result is printed.
    repr(result)
    tables.unswept_values(result)
    result._violation_warning()
    checksum = _footer_checksum(footer[_METADATA_KEY], result)
    if footer.get(_CHECKSUM_KEY, checksum) != checksum:
        raise ValueError("its checksum differs")
    return result


def _opened(source: Path, **options: Any) -> Any:
    """Opens a Parquet file, whose footer may be as large as the file itself."""
    require("pyarrow")
    from pyarrow import parquet

    limit = min(max(source.stat().st_size, untrusted.MAX_BYTES), 2**31 - 1)
    return parquet.ParquetFile(
        source, thrift_string_size_limit=limit, page_checksum_verification=True, **options
    )


def _read_footer(file: Any, file_bytes: int) -> dict[str, Any]:
    """Returns the `metadata` of an open file, if the file is safe to load and to print."""
    _check_unpacked_size(file.metadata, file_bytes)
    schema = file.schema_arrow
    untrusted.check_printable("a column", schema.names)
    text = (schema.metadata or {})[_METADATA_KEY]
    about = untrusted.parse_json(text, untrusted.MAX_VALUES + file_bytes // 4)
    if about["format"] != _FORMAT_VERSION:
        raise ValueError(f"has format {about['format']}, not {_FORMAT_VERSION}")
    # A label can be long, as that of a graph is, or have two lines for a legend.
    limit = 1000 + _MAX_LABEL_COLUMN // max(1, len(about["points"]))
    for point in about["points"]:
        for name, value in point["values"].items():
            if isinstance(value, str):
                point["values"][name] = untrusted.shown(value, limit)
    untrusted.check_printable("a name", about | {"samples": None}, limit)
    return unpack(about)


def _read_table(source: Path, schema: pa.Schema) -> pa.Table:
    """Returns the columns that are safe to load."""
    require("pyarrow")
    import pyarrow as pa

    # Read only the numeric columns, because a malicious file could exhaust the memory with one long
    # string that is repeated in every row. Labels are read as a dictionary.
    texts = [f.name for f in schema if f.name in LEADER_COLUMNS and f.type == pa.string()]
    wanted = [f.name for f in schema if pa.types.is_primitive(f.type) or f.name in texts]
    with _opened(source, read_dictionary=texts) as file:
        return file.read(wanted)


def _check_unpacked_size(footer: Any, file_bytes: int) -> None:
    """Raises ValueError if a Parquet file declares far more data than its size explains."""
    groups = [footer.row_group(k) for k in range(footer.num_row_groups)]
    rows = max(footer.num_rows, sum(group.num_rows for group in groups))
    if rows * footer.num_columns * 8 > 10**9 + 1000 * file_bytes:
        raise untrusted.TooLargeError(f"{rows:,} trials are too many for a file of its size")
    unpacked = sum(group.total_byte_size for group in groups)
    if unpacked > untrusted.MAX_BYTES + 1000 * file_bytes:
        raise untrusted.TooLargeError(
            f"{unpacked:,} unpacked bytes are too many for a file of its size"
        )


def _read_point(saved: Mapping[str, Any]) -> Point:
    """Builds a point from its entry in the `metadata`."""
    return Point(
        {n: tuple(v) if isinstance(v, list) else v for n, v in saved["values"].items()},
        saved["id"],
        saved["seed"],
        saved["definition"],
        experiment=str(saved.get("experiment", "")),
        code=str(saved.get("code", "")),
        kind=str(saved.get("kind", "")),
    )


def _read_metrics(table: pa.Table, names: Sequence[str], points: Sequence[Point]) -> dict[str, Any]:
    """Returns the table's columns of metrics. ``names`` lists all columns of the file."""
    swept = points[0].values if points else ()
    skipped = {"point", "trial"}
    skipped |= {f"swept_{n}" if f"swept_{n}" in names else n for n in swept}
    return {
        name: table[name] if name in LEADER_COLUMNS else table[name].to_numpy()
        for name in table.column_names
        if name not in skipped
    }


def _read_batches(
    table: pa.Table, columns: Mapping[str, Any], points: Sequence[Point], file_bytes: int
) -> list[list[tuple[int, Columns]]]:
    """Divides the ``columns`` of the metrics into each point's batches of consecutive trials."""
    numbers, trials = (table.column(n).to_numpy() for n in ("point", "trial"))
    for flag in FLAGS if numbers.size else ():
        if flag not in columns:
            raise ValueError(f"it has no column {flag!r}")
    for point in points:
        # A damaged experiment must fail here, and not in a later estimate.
        for name in columns:
            lower_bounds(name, np.full(1, np.nan), np.ones(1, bool), point.definition)
    batches: list[list[tuple[int, Columns]]] = [[] for _ in points]
    if not numbers.size:
        return batches
    # Each column of each batch is an object, which costs far more than its rows do.
    starts = _batch_starts(numbers, trials, (10**5 + file_bytes) // len(columns))
    for a, b in zip(starts, [*starts[1:], numbers.size], strict=True):
        part = {name: column[a:b] for name, column in columns.items()}
        for name in part.keys() & LEADER_COLUMNS:
            part[name] = from_arrow(name, part[name], points[int(numbers[a])])
        batches[int(numbers[a])].append((int(trials[a]), part))
    return batches


def _batch_starts(points: Array, trials: Array, at_most: int) -> Array:
    """Returns the rows of a file at which a batch of one point's consecutive trials begins."""
    same_point = points[1:] == points[:-1]
    in_order = np.where(same_point, trials[1:] > trials[:-1], points[1:] > points[:-1])
    if points[0] < 0 or not in_order.all():
        raise ValueError("its trials are repeated or out of order")
    is_start = np.append(True, ~same_point | (np.diff(trials) != 1))
    if np.count_nonzero(is_start) > at_most:
        raise ValueError("its trial numbers have too many gaps for a file of its size")
    return np.flatnonzero(is_start)
