"""Splits a log line into its timestamp, its message and any prefix from a log collector."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import json
import math
import re
from typing import Any

from electionlab._util.untrusted import check_nesting

_MONTHS = "Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec"
_STAMP = re.compile(
    rf"(?P<day>2\d\d\d[-/]\d\d[-/]\d\d|(?:{_MONTHS}) [ \d]?\d)[T ](?P<clock>\d\d:\d\d:\d\d)"
    r"(?:[.,](?P<fraction>\d{1,9}))?(?P<zone>Z| UTC| ?[-+]\d\d:?\d\d)?",
    re.ASCII,
)
COLOUR = re.compile(r"\x1b\[[\d;]*m")
_NOT_A_SOURCE = re.compile(
    r"\bstd(?:out|err) [FP]\b|\braft$|^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) "
    r"|^\[? *\d+\.\d{6}\]? |^\S+ +\d\d? \d\d:\d\d:[\d.]+ "  # journalctl's other timestamp formats
    r"|(?:^|:)\d+[:\t]"  # line numbers added by grep -n or cat -n
)
_OBJECT = re.compile(r'\{ ?"')
_PROGRAM = re.compile(r" \S+ [^\s\[]+\[\d+\]:")
_FIELD = re.compile(r'[ {]"?([\w-]+)(?:=|": ?)(?:"((?:[^"\\]|\\.)*)"|([^\s,]*))')
_SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "us": 1e-6, "ns": 1e-9, "": 1e-9}
#: The offsets of all time zones are multiples of this many seconds (15 minutes).
ZONE_STEP = 900


@dataclasses.dataclass(slots=True)
class Line:
    """A log line without the prefix or JSON wrapper that a log collector added.

    Attributes:
        at: Seconds since 1970. A time without a zone is taken as UTC.
        coarse: Whether the time has only whole seconds.
        zoned: Whether the time zone is known.
        source: The host, pod or container that a log collector named, if any.
        message: The text after the time, or the message of a JSON line.
        fields: The fields of a JSON line.
    """

    at: float
    coarse: bool
    zoned: bool
    source: str
    message: str
    fields: dict[str, Any] | None = None

    def field(self, names: str) -> str:
        """Returns the value of the first non-empty field among ``names``, or "".

        The names are separated by spaces.
        """
        if self.fields is None:
            self.fields = {key: a or b for key, a, b in _FIELD.findall(self.message)}
        return next((str(self.fields[key]) for key in names.split() if self.fields.get(key)), "")


def first_time(text: str) -> float:
    """Returns the first timestamp in a text as seconds since 1970, or NaN if there is none."""
    try:
        return _seconds(stamp, 2000) if (stamp := _STAMP.search(text)) else math.nan
    except ValueError:
        return math.nan


def duration(text: str) -> float:
    """Converts a Go duration such as 1m2.5s to seconds. A bare number means nanoseconds."""
    parts = re.findall(r"(\d{1,15}(?:\.\d+)?) ?([mµun]?s|[hm]|)", text[:40])
    return min(float(sum(float(number) * _SECONDS[unit] for number, unit in parts)), 1e7)


def split(text: str, keyword: str, year: int) -> Line | None:
    """Parses a log line. Returns None if the line is damaged or its message lacks ``keyword``.

    A keyword inside quotes does not count, because quoted text may come from a client rather than
    from the server. ``year`` is used for syslog timestamps, which have no year.
    """
    try:
        text = COLOUR.sub("", text).rstrip()
        found = _OBJECT.search(text, 0, text.index(keyword))
        if not found:
            return _plain(text, keyword, year)
        brace = found.start()
        check_nesting(text[brace:].encode())
        return _structured(text[:brace], json.loads(text[brace:]), keyword, year)
    except (ValueError, TypeError, OverflowError, OSError, RecursionError):
        return None


def _structured(front: str, fields: dict[str, Any], keyword: str, year: int) -> Line | None:
    # Docker's json-file driver wraps the original line in the field "log".
    if "log" in fields:
        return split(f"{front}{fields.get('time', '')} {fields['log']}", keyword, year)
    # `journalctl -o json` wraps the original line in the field "MESSAGE".
    if "MESSAGE" in fields:
        when = _iso(int(fields.get("__REALTIME_TIMESTAMP", 0)) / 1e6)
        source = f"{fields.get('_HOSTNAME', 'host')} unit[{fields.get('_PID', 0)}]:"
        return split(f"{when} {source} {fields['MESSAGE']}", keyword, year)
    message = str(fields.get("msg") or fields.get("@message") or fields.get("message"))
    time = fields.get("ts") or fields.get("@timestamp") or fields.get("timestamp", "")
    stamp = _STAMP.match(time if isinstance(time, str) else _iso(time))
    if not stamp or keyword not in message:
        return None
    at = _seconds(stamp, year)
    return Line(at, not stamp["fraction"], bool(stamp["zone"]), _source(front), message, fields)


def _plain(text: str, keyword: str, year: int) -> Line | None:
    end = text.index(keyword)
    stamps = list(_STAMP.finditer(text, 0, end))
    if not stamps or '"' in text[:end]:
        return None
    outer, own = stamps[0], stamps[-1]
    # The host and program name identify the line's source. The systemd journal writes them after
    # its timestamp, so look there if the line has no other timestamp.
    program = _PROGRAM.match(text, own.end())
    source = _source(text[: program.end() if program else own.start()])
    at = _seconds(own, year)
    line = Line(at, not own["fraction"], bool(own["zone"]), source, text[own.end() :])
    # The line has a second timestamp, which a log collector added. Use it to fill in the time zone
    # or the fraction of a second if the server's own timestamp lacks them.
    if outer is not own:
        ahead = _seconds(outer, year) - at
        zone = round(ahead / ZONE_STEP) * ZONE_STEP
        if abs(ahead - zone) < 60 and abs(zone) <= 14 * 3600:
            if outer["zone"] and not line.zoned:
                line.at, line.zoned = at + zone, True
            if line.coarse and 0 < ahead - zone < 1.1:
                line.at, line.coarse = line.at + ahead - zone, False
    return line


def _source(front: str) -> str:
    return front and " ".join(_NOT_A_SOURCE.sub("", _STAMP.sub("", front)).split()).strip("[|: ")


def utc(seconds: float) -> datetime.datetime:
    """Converts seconds since 1970 to a date. On Windows, `fromtimestamp` refuses earlier dates."""
    epoch = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
    return epoch + datetime.timedelta(seconds=seconds)


def _iso(seconds: float) -> str:
    return utc(seconds).isoformat(timespec="microseconds")


def _seconds(stamp: re.Match[str], year: int) -> float:
    day, clock, fraction, zone = stamp.groups("")
    since = int(clock[:2]) * 3600 + int(clock[3:5]) * 60 + float(f"{clock[6:]}.{fraction}")
    return _midnight(day, zone.strip(), year) + since


@functools.lru_cache(maxsize=64)
def _midnight(day: str, zone: str, year: int) -> float:
    if day[0].isalpha():
        day = f"{year}-{_MONTHS.index(day[:3]) // 4 + 1}-{int(day[3:])}"
    zone = "Z" if zone in ("", "UTC") else zone
    return datetime.datetime.strptime(f"{day.replace('/', '-')} {zone}", "%Y-%m-%d %z").timestamp()
