"""Reads the lines that client-go's leader election writes into a Kubernetes controller's log.

The wording is that of ``tools/leaderelection/leaderelection.go``, which changed in client-go 0.35.
Each program chooses its own logger, so the wording is searched for in lines of any layout.

========  ==========================================================================================
kind      The controller ...
========  ==========================================================================================
waits     begins to wait for the lease
acquired  acquires it
error     fails to read or write it
held      sees that another process holds it (logged only with ``-v=4``)
expired   gives up renewing it
exits     says "leaderelection lost", which comes from the program and names no lease
========  ==========================================================================================
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import datetime
import math
import re

from electionlab.tools.logs.lines import COLOUR, ZONE_STEP, first_time, outline, utc

#: Of the errors between two other lines, this many are kept at the start and at the end.
_ERRORS_KEPT = 200
_LONGEST_LINE = 20_000
#: How many bytes around a line, and at each end of a file, are searched for a date.
_DATE_SEARCH_BYTES = 10_000
_LEASE_NAME = r"(?P<lease>(?:[\w.-]{0,253}/)?[\w.:-]{0,252}\w)"
#: Since 0.35 the name is in a field. The kubelet also logs "Failed to update lease", about the
#: lease of its node, but without that field.
_LOCK_FIELD = rf'(?=.*?\block"?[=:] ?"?{_LEASE_NAME})'
_WORDING = [
    (kind, keyword.encode(), re.compile(pattern))
    for kind, keyword, pattern in (
        ("waits", "to acquire leader lease", rf"attempting to acquire leader lease +{_LEASE_NAME}"),
        ("waits", "to acquire leader lease", rf"Attempting to acquire leader lease{_LOCK_FIELD}"),
        ("acquired", "fully acquired lease", rf"successfully acquired lease {_LEASE_NAME}"),
        ("acquired", "fully acquired lease", rf"Successfully acquired lease{_LOCK_FIELD}"),
        ("expired", "ailed to renew lease", rf"failed to renew lease {_LEASE_NAME}"),
        ("expired", "ailed to renew lease", rf"Failed to renew lease{_LOCK_FIELD}"),
        ("error", "rror retrieving ", rf"error retrieving resource lock {_LEASE_NAME}"),
        ("error", "rror retrieving ", rf"Error retrieving lease lock{_LOCK_FIELD}"),
        ("error", "Failed to update l", r"Failed to update lock(?: optimi\w+)?: "),
        ("error", "Failed to update l", rf"Failed to update l(?:ease|ock){_LOCK_FIELD}"),
        ("held", " is held by ", r"lock is held by \S+ and has not yet expired"),
        ("held", " is held by ", rf"Lease is held by and has not yet expired{_LOCK_FIELD}"),
        ("exits", "election lost", r"[Ll]eader ?election lost"),
    )
]
_KEYWORDS = {keyword for _, keyword, _ in _WORDING}
_LEASE_IN_ERROR = re.compile(
    r"/namespaces/([\w.-]{1,253})/(?:leases|configmaps|endpoints)/([\w.:-]{0,252}\w)"
    r'|\b(?:leases\.coordination\.k8s\.io|configmaps|endpoints) "(?:[\w.-]{1,253}/)?([\w.:-]+)"'
)
_WRAPPED_REST = re.compile(rb'(?:\n[ \t]+(?![^\n]{0,200}\d\d:\d\d:\d\d)[A-Za-z"][^\n]*){1,3}')
_KLOG_STAMP = re.compile(
    r"[IWEF](\d\d)(\d\d) (\d\d):(\d\d):(\d\d\.\d{6}) +(?:\d+ )?\S{1,80}\] ", re.ASCII
)
_DATED_STAMP = re.compile(
    r"(?P<local>2\d{3}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d{1,9})?)"
    r"(?P<zone>Z| UTC| ?[-+]\d\d:?\d\d)?",
    re.ASCII,
)
#: zap writes seconds since 1970, and the JSON format of Kubernetes writes milliseconds.
_UNIX_TIME = re.compile(
    r'(?:"ts": ?|^|\s)(1\.\d{1,20}e\+(?:09|12)|1\d{9}(?:\d{3})?(?:\.\d+)?)[,\s]'
)
_OWN_START = re.compile(r'[{"]|\b(?:time|ts|level)=|\b(?:INFO|ERROR|FATAL)\b')
#: What a log collector puts before a line apart from its source: a time in any style, or a stream.
_SYSLOG = re.compile(
    r"(?:[A-Z][a-z]{2} [ \d]?\d |\b\d{1,4}[-/.]\d\d?[-/.]\d{1,4},? |\b)"
    r"\d\d?:\d\d:\d\d(?:[.,]\d{1,9})?(?: [AP]M)?|\bstd(?:out|err) [FP]\b"
)
#: Without a time, only this form is taken for a program's last words and not for somebody's notes.
_LAST_WORDS = re.compile(r'(?:^|[:=\]] ?"?)[Ll]eader ?election lost(?: for \S+)?(?:"|$)')
_JSON_MESSAGE = re.compile(r'"(?:msg|message)": ?"|\bmsg="')


@dataclasses.dataclass(slots=True, eq=False)
class LeaseLine:
    """A line about a lease.

    Attributes:
        kind: What happened; see the table of this module.
        lease: The lease as "namespace/name", as "name" alone, or "" if the line does not say.
        message: The line without its time and other boilerplate.
        source: The host or pod that a log collector named, if any.
        at: Seconds since 1970, or NaN if the line has no time or `settle` has yet to find it.
        klog: The month, the day and the seconds since midnight, if klog wrote the time.
        dated: Whether the log gives the year.
        zone: The seconds by which the line's time is ahead of UTC, or None if that is not known.
    """

    kind: str
    lease: str
    message: str
    text: str
    line: int
    source: str = ""
    file: str = ""
    at: float = math.nan
    klog: tuple[int, int, float] | None = None
    dated: bool = False
    zone: float | None = None


class LeaseLog:
    """Collects the lines about leases in one file.

    Attributes:
        count: The number of such lines, including repeated errors that were not kept.
        errors: How many of them report a failed request.
    """

    def __init__(self) -> None:
        self.count = self.errors = self._errors_in_a_row = 0
        self._lines: list[LeaseLine] = []
        self._latest_errors: collections.deque[LeaseLine] = collections.deque(maxlen=_ERRORS_KEPT)
        self._first_bytes = self._last_bytes = b""

    def read(self, block: bytes, outlined: bytes, number: int) -> None:
        """Reads a block of whole lines, given with its `outline` and its first line's number."""
        self._first_bytes = self._first_bytes or block[:_DATE_SEARCH_BYTES]
        self._last_bytes = (self._last_bytes + block[-_DATE_SEARCH_BYTES:])[-_DATE_SEARCH_BYTES:]
        found = set()
        for keyword in _KEYWORDS:
            if outline(keyword) not in outlined:
                continue
            end = 0
            while (at := block.find(keyword, end)) >= 0:
                end = block.find(b"\n", at) % (len(block) + 1)
                # A pasted line may be wrapped before its error.
                wrapped = _WRAPPED_REST.match(block, end)
                if wrapped and not any(word in wrapped[0] for word in _KEYWORDS):
                    end = wrapped.end()
                found.add((block.rfind(b"\n", 0, at) + 1, end))
        before = 0
        for start, end in sorted(found):
            number, before = number + block.count(b"\n", before, start), start
            if line := _parse_line(block[start : min(end, start + _LONGEST_LINE)], number):
                self._keep_line(line)
                if line.klog and not line.dated and self._errors_in_a_row <= 1:
                    around = (
                        block[max(0, start - _DATE_SEARCH_BYTES) : start],
                        block[end : end + _DATE_SEARCH_BYTES],
                    )
                    _date_by_neighbours(line, *around)

    def _keep_line(self, line: LeaseLine) -> None:
        self.count += 1
        self.errors += line.kind == "error"
        self._errors_in_a_row = self._errors_in_a_row + 1 if line.kind in ("error", "held") else 0
        if self._errors_in_a_row > _ERRORS_KEPT:
            self._latest_errors.append(line)
        else:
            self._lines += [*self._latest_errors, line]
            self._latest_errors.clear()

    @property
    def kept(self) -> set[int]:
        """The numbers of the lines that were kept."""
        return {line.line for line in (*self._lines, *self._latest_errors)}

    def times(self) -> list[float]:
        """Returns the times of the lines of any kind at the beginning and the end of the file."""
        ends = b"\n".join([self._first_bytes, self._last_bytes]).decode(errors="replace")
        stamps = filter(None, map(_DATED_STAMP.search, ends.splitlines()))
        return [at for stamp in stamps if math.isfinite(at := first_time(stamp[0]))]

    def settle(self, file: str, near: float) -> list[LeaseLine]:
        """Returns the lines in the order of the file, and completes the times that klog wrote.

        A missing year or zone is taken from the line before, or else from the first line that has
        one. If none has, the zone is UTC, and the year is that which comes closest to ``near``.
        """
        lines = [*self._lines, *self._latest_errors]
        known = next((line.at for line in lines if line.dated), None)
        zone = next((line.zone for line in lines if line.klog and line.zone is not None), None)
        for line in lines:
            line.file = file
            known = line.at if line.dated else known
            if line.klog:
                zone = line.zone = zone if line.zone is None else line.zone
                line.at = _time_in_nearest_year(line.klog, near if known is None else known) - (
                    zone or 0
                )
                line.dated = known is not None and math.isfinite(line.at)
        return lines


def _match_wording(text: str) -> tuple[str, re.Match[str]] | None:
    for kind, keyword, pattern in _WORDING:
        # Trying only near the first keyword limits the time that a hostile line can take.
        at = text.find(keyword.decode())
        if at >= 0 and (found := pattern.search(text, max(0, at - 20), at + 3000)):
            return kind, found
    return None


def _parse_line(raw: bytes, number: int) -> LeaseLine | None:
    text = " ".join(map(str.strip, COLOUR.sub("", raw.decode(errors="replace")).split("\n")))
    # Each logger or collector that quotes the message escapes its quotation marks once more.
    plain = re.sub(r'(?<!\\)\\+"|""(?=\w)|(?<=\w)""', '"', text).replace("\\t", "\t")
    if not (wording := _match_wording(plain)):
        return None
    kind, found = wording
    lease = found.groupdict().get("lease") or ""
    if not lease and kind == "error" and (named := _LEASE_IN_ERROR.search(plain)):
        lease = named[3] or f"{named[1]}/{named[2]}"
    klog = _KLOG_STAMP.search(plain, 0, found.start())
    start = found.start()
    if kind == "exits":
        before = klog or _JSON_MESSAGE.search(plain, 0, start)
        start = before.end() if before else start
    start -= plain[:start].endswith('"')
    message = re.split(r', ?"(?:stacktrace|stream)"', plain[start:])[0].replace("\t", " ")
    line = LeaseLine(kind, lease, message, text, number)
    own = _set_time(line, plain, klog, found.start())
    front = _OWN_START.split(plain[:own], maxsplit=1)[0]
    source = " ".join(_SYSLOG.sub("", _DATED_STAMP.sub("", front)).split()).strip("|:, ")
    line.source = source[1:].removesuffix("]") if source.startswith("[") else source
    prose = kind == "exits" and not (klog or line.dated or _LAST_WORDS.search(plain))
    return None if prose else line


def _set_time(line: LeaseLine, text: str, klog: re.Match[str] | None, message: int) -> int:
    """Reads a line's time. Returns where the controller's own part of the line begins."""
    stamps = list(_DATED_STAMP.finditer(text, 0, message)) or list(_DATED_STAMP.finditer(text))[-1:]
    if klog:
        month, day, hour, minute, second = map(float, klog.groups())
        line.klog = (int(month), int(day), hour * 3600 + minute * 60 + second)
        if stamps and math.isfinite(collected := first_time(stamps[0][0])):
            line.at, line.dated = collected, True
            ahead = _time_in_nearest_year(line.klog, collected) - collected
            if stamps[0]["zone"] and abs(ahead) < 15 * 3600:
                zone = round(ahead / ZONE_STEP) * ZONE_STEP
                line.zone = zone if abs(ahead - zone) < 60 else None
        return klog.start()
    if epoch := _UNIX_TIME.search(text, 0, message):
        value = float(epoch[1])
        line.at, line.dated, line.zone = value / 1e3 if value > 1e11 else value, True, 0
        return epoch.start()
    if not stamps:
        return 0
    stamp = next((stamp for stamp in reversed(stamps) if stamp["zone"]), stamps[-1])
    line.at, line.zone = first_time(stamp[0]), 0 if stamp["zone"] else None
    line.dated = math.isfinite(line.at)
    return min(stamps[-1].start(), message)


def _date_by_neighbours(line: LeaseLine, before: bytes, after: bytes) -> None:
    """Takes the year and the zone from another logger of the same process, such as k3s's etcd."""
    assert line.klog
    earlier, later = (
        list(_DATED_STAMP.finditer(t.decode(errors="replace"))) for t in (before, after)
    )
    for stamp in (*earlier[-1:], *later[:1]):
        local, at = first_time(stamp["local"]), first_time(stamp[0])
        # A date far from the line's own is more likely data, such as when a certificate expires.
        if (
            math.isfinite(at)
            and (apart := abs(_time_in_nearest_year(line.klog, local) - local)) < 86_400
        ):
            line.at, line.dated = at, True
            if stamp["zone"] and apart < ZONE_STEP / 2:
                line.zone = round(local - at)


def _time_in_nearest_year(klog: tuple[int, int, float], near: float) -> float:
    """Returns the time with this month, day and clock that is closest to ``near``, or NaN."""
    (month, day, clock), year, times = klog, utc(near).year, []
    for candidate in range(year - 3, year + 2):  # The 29th of February needs four years.
        with contextlib.suppress(ValueError):
            midnight = datetime.datetime(candidate, month, day, tzinfo=datetime.timezone.utc)
            times.append(midnight.timestamp() + clock)
    return min(times, key=lambda at: abs(at - near), default=math.nan)
