"""Splits a log line into its timestamp, its message and any prefix from a log collector."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import io
import json
import math
import re
from collections.abc import Iterator
from typing import Any

from electionlab._util.untrusted import check_nesting

_MONTHS = "Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec"
_STAMP = re.compile(
    rf"(?P<day>2\d\d\d[-/]\d\d[-/]\d\d|(?:{_MONTHS}) [ \d]?\d)[T ](?P<clock>\d\d:\d\d:\d\d)"
    r"(?:[.,](?P<fraction>\d{1,9}))?(?P<zone>Z| UTC| ?[-+]\d\d:?\d\d)?",
    re.ASCII,
)
#: A time of day without a date. It has the same groups as `_STAMP`.
_CLOCK = re.compile(
    r"(?<![\w:.])(?P<day>)(?P<clock>(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d)(?![\d]|:\w)"
    r"(?:[.,](?P<fraction>\d{1,9}))?(?P<zone> [AP]M\b|)",
    re.ASCII,
)
COLOUR = re.compile(r"\x1b\[[\d;]*m")
_NOT_A_SOURCE = re.compile(
    r"\bstd(?:out|err) [FP]\b|\braft$|^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) "
    r"|^\[? *\d+\.\d{6}\]? |^\S+ +\d\d? \d\d:\d\d:[\d.]+ "  # journalctl's other timestamp formats
    r"|(?:^|:)\d+[:\t]"  # line numbers added by grep -n or cat -n
)
#: A date that is not read, because the order of its parts is not known, as in 03/04/31.
_OTHER_DATE = re.compile(r"\[?\d{1,4}([-/.])(?:\d\d?|[A-Z][a-z]{2})\1\d{1,4},?")
_JSON_START = re.compile(r'\{ ?"')
_SYSLOG_PROGRAM = re.compile(r" \S+ [^\s\[]+\[\d+\]:")
_FIELD = re.compile(r'[ {]"?([\w-]+)(?:=|": ?)(?:"((?:[^"\\]|\\.)*)"|([^\s,]*))')
#: What Consul and Nomad put before an error that another server returned.
_FORWARDED_PREFIX = r"(?:rpc error(?: making call)?: )*"
_SECONDS_PER_UNIT = {
    "h": 3600,
    "m": 60,
    "s": 1,
    "ms": 1e-3,
    "µs": 1e-6,
    "us": 1e-6,
    "ns": 1e-9,
    "": 1e-9,
}
_NOT_IN_OUTLINE = bytes(set(range(256)) - set(b"ghijklmnopqrstuvwxyz \n"))
#: The offsets of all time zones are multiples of this many seconds (15 minutes).
ZONE_STEP = 900
DAY = 86_400
#: Times without a date are put on a day early in 1970. Dates are read only from 2000 on, so every
#: time before this one (in 1990) is known to have no date.
UNDATED_BEFORE = 7305 * DAY
#: The names under which log collectors and exports store a line's time and its origin, best first.
TIME_FIELDS = (
    "ts", "@timestamp", "timestamp", "time", "__realtime_timestamp", "_time", "date", "datetime",
    "timegenerated", "timeunixnano",
)  # fmt: skip
HOST_FIELDS = (
    "pod", "pod_name", "podname", "_hostname", "hostname", "host", "instance", "node", "computer",
    "container_name", "@logstream", "logstreamname",
)  # fmt: skip


@dataclasses.dataclass(slots=True)
class Line:
    """A log line without the prefix or JSON wrapper that a log collector added.

    Attributes:
        at: Seconds since 1970. A time without a zone is taken as UTC. For a time without a date,
            see `UNDATED_BEFORE`.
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


def outline(text: bytes) -> bytes:
    """Returns the distinct lines of a text in any order, with only spaces and the letters g to z.

    A keyword can be in a text only if its outline is in the text's outline. Most lines of a log
    differ only in times, numbers and hexadecimal ids, so the outline is short and fast to search.
    """
    return b"".join(set(io.BytesIO(text.translate(None, _NOT_IN_OUTLINE))))


def first_time(text: str) -> float:
    """Returns the first timestamp in a text as seconds since 1970, or NaN if there is none."""
    try:
        return _unix_time(stamp, 2000) if (stamp := _STAMP.search(text)) else math.nan
    except ValueError:
        return math.nan


def duration(text: str) -> float:
    """Converts a Go duration such as 1m2.5s to seconds. A bare number means nanoseconds."""
    parts = re.findall(r"(\d{1,15}(?:\.\d+)?) ?([mµun]?s|[hm]|)", text[:40])
    return min(float(sum(float(number) * _SECONDS_PER_UNIT[unit] for number, unit in parts)), 1e7)


def split(text: str, keyword: str, year: int) -> Line | None:
    """Parses a log line. Returns None if the line is damaged or its message lacks ``keyword``.

    A keyword inside quotes does not count, because quoted text may come from a client rather than
    from the server. It does count if it is the whole value of the field "error". ``year`` is used
    for syslog timestamps, which have no year.
    """
    try:
        text = COLOUR.sub("", text).rstrip()
        found = _JSON_START.search(text, 0, text.index(keyword))
        if not found:
            return _split_plain_line(text, keyword, year)
        brace = found.start()
        check_nesting(text[brace:].encode())
        return _split_structured_line(text[:brace], json.loads(text[brace:]), keyword, year)
    except (ValueError, TypeError, OverflowError, OSError, RecursionError):
        return None


def flaw(text: str, keyword: str) -> str:
    """Returns why a line with this keyword cannot be parsed, or "" if its form is right."""
    if split(text, keyword, 2000):
        return ""
    if found := _JSON_START.match(text) or re.search(r'\{ ?"(?:@?level|log|ts)"', text):
        try:
            check_nesting(text[found.start() :].encode())
            fields = json.loads(text[found.start() :])
        except ValueError:
            return "damaged JSON"
        text = f"{_time_in(fields)} {text}"
    timed = _STAMP.search(text) or _CLOCK.search(text)
    return "quoted or in an unknown layout" if timed else "no readable time"


def has_no_year(text: str) -> bool:
    """Whether a line has dates, but only in the style of syslog, which omits the year."""
    days = [stamp["day"] for stamp in _STAMP.finditer(text)]
    return bool(days) and all(day[0].isalpha() for day in days)


def stamp_of(value: object) -> str:
    """Converts the time field of a record to a timestamp, or to "" if it holds no time.

    A number counts seconds, milliseconds, microseconds or nanoseconds since 1970.
    """
    text = str(value)
    if number := re.fullmatch(r"(\d{10})((?:\d{3}){0,3})(?:\.(\d+))?", text, re.ASCII):
        return _format_time(float(f"{number[1]}.{number[2]}{number[3] or 0}"))
    return stamp[0] if (stamp := _STAMP.search(text) or _CLOCK.search(text)) else ""


def _time_in(fields: dict[str, Any]) -> str:
    return next(filter(None, (stamp_of(v) for v in _field_values(fields, TIME_FIELDS))), "")


def _field_values(fields: dict[str, Any], names: tuple[str, ...]) -> Iterator[Any]:
    if names[0] in fields:  # the common case, which needs no search
        yield fields[names[0]]
    lower = {name.lower(): value for name, value in fields.items()}
    yield from (lower[name] for name in names if name in lower)


def _host_in(fields: dict[str, Any]) -> str:
    for value in _field_values(fields, HOST_FIELDS):
        name = value.get("name") if isinstance(value, dict) else value
        if isinstance(name, str) and re.fullmatch(r"[\w.:/@-]{1,260}", name):
            return name
    inner = (fields.get(name) for name in ("kubernetes", "labels", "resource", "stream"))
    return next(filter(None, (_host_in(one) for one in inner if isinstance(one, dict))), "")


def _split_structured_line(
    front: str, fields: dict[str, Any], keyword: str, year: int
) -> Line | None:
    # `journalctl -o json` wraps the original line in the field "MESSAGE".
    if "MESSAGE" in fields:
        source = f"{fields.get('_HOSTNAME', 'host')} unit[{fields.get('_PID', 0)}]:"
        return split(f"{_time_in(fields)} {source} {fields['MESSAGE']}", keyword, year)
    if "@message" in fields and re.fullmatch(
        _whole_error_pattern(keyword), str(fields.get("error"))
    ):
        fields = {**fields, "@message": f"{fields['@message']}: {keyword}"}
    # If a record has a message, its other fields may hold text from a client, and do not count.
    names = [name for name in ("log", "msg", "@message", "message") if fields.get(name)]
    name = next((name for name in names or fields if keyword in str(fields[name])), None)
    if name is None:
        return None
    inner = fields[name]
    if name in ("msg", "@message", "message") and not _is_whole_line(name, inner, keyword):
        time = _time_in(fields)
        stamp = _STAMP.match(time) or _CLOCK.match(time) or _STAMP.search(front)
        if not stamp:
            return None
        at = _unix_time(stamp, year)
        return Line(at, not stamp["fraction"], _is_zoned(stamp), _source_in(front), inner, fields)
    front = f"{front}{_time_in(fields)} {_host_in(fields)} "
    if isinstance(inner, dict):
        return _split_structured_line(front, inner, keyword, year)
    return split(front + inner, keyword, year) if isinstance(inner, str) else None


def _whole_error_pattern(keyword: str) -> str:
    return _FORWARDED_PREFIX + re.escape(keyword)


def _is_whole_line(name: str, message: object, keyword: str) -> bool:
    """Whether a record's message is a wrapped log line, as opposed to only the text of one."""
    if not isinstance(message, str) or (name == "message" and "=" in message):
        return True
    end = message.index(keyword)
    return any(start.search(message, 0, end) for start in (_JSON_START, _STAMP, _CLOCK))


def _is_zoned(stamp: re.Match[str]) -> bool:
    return bool(stamp["day"] and stamp["zone"])


def _split_plain_line(text: str, keyword: str, year: int) -> Line | None:
    end = text.index(keyword)
    if '"' in text[:end] and (
        field := re.search(f' error="{_whole_error_pattern(keyword)}"', text)
    ):
        # The field must not itself be part of a quoted text.
        before = re.sub(r"\\.", "", text[: field.start()])
        end = end if before.count('"') % 2 else text.index('"')
    stamps = list(_STAMP.finditer(text, 0, end)) or list(_CLOCK.finditer(text, 0, end))
    if not stamps or '"' in text[:end]:
        return None
    outer, own = stamps[0], stamps[-1]
    # The host and program name identify the line's source. The systemd journal writes them after
    # its timestamp, so look there if the line has no other timestamp.
    program = _SYSLOG_PROGRAM.match(text, own.end())
    source = _source_in(text[: program.end() if program else own.start()])
    at = _unix_time(own, year)
    line = Line(at, not own["fraction"], _is_zoned(own), source, text[own.end() :])
    # The line has a second timestamp, which a log collector added. Use it to fill in the time zone
    # or the fraction of a second if the server's own timestamp lacks them.
    if outer is not own:
        ahead = _unix_time(outer, year) - at
        zone = round(ahead / ZONE_STEP) * ZONE_STEP
        if abs(ahead - zone) < 60 and abs(zone) <= 14 * 3600:
            if _is_zoned(outer) and not line.zoned:
                line.at, line.zoned = at + zone, True
            if line.coarse and 0 < ahead - zone < 1.1:
                line.at, line.coarse = line.at + ahead - zone, False
    return line


def _source_in(front: str) -> str:
    if not front:
        return ""
    words = _CLOCK.sub("", _NOT_A_SOURCE.sub("", _STAMP.sub("", front))).split()
    words = [word for word in words if not _OTHER_DATE.fullmatch(word)]
    return " ".join(words).strip("[|: ")


def utc(seconds: float) -> datetime.datetime:
    """Converts seconds since 1970 to a date. On Windows, `fromtimestamp` refuses earlier dates."""
    epoch = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
    return epoch + datetime.timedelta(seconds=seconds)


def _format_time(seconds: float) -> str:
    return utc(seconds).isoformat(timespec="microseconds")


def _unix_time(stamp: re.Match[str], year: int) -> float:
    day, clock, fraction, zone = stamp.groups("")
    since = int(clock[:2]) * 3600 + int(clock[3:5]) * 60 + float(f"{clock[6:]}.{fraction}")
    if not day:
        return 100 * DAY + (since % (DAY / 2) + DAY / 2 * (zone == " PM") if zone else since)
    return _midnight(day, zone.strip(), year) + since


@functools.lru_cache(maxsize=64)
def _midnight(day: str, zone: str, year: int) -> float:
    if day[0].isalpha():
        day = f"{year}-{_MONTHS.index(day[:3]) // 4 + 1}-{int(day[3:])}"
    zone = "Z" if zone in ("", "UTC") else zone
    return datetime.datetime.strptime(f"{day.replace('/', '-')} {zone}", "%Y-%m-%d %z").timestamp()
