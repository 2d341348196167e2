"""The conditions that a cluster runs under: its network, its disks and its stalls."""

from __future__ import annotations

import dataclasses
import itertools
import math
import reprlib
from collections.abc import Mapping, Sequence
from statistics import NormalDist
from typing import Any

import numpy as np

from electionlab import _core
from electionlab._util.text import duration as any_duration
from electionlab._util.validation import no_such, whole_number
from electionlab.delays import Delay, histogram, percentiles
from electionlab.model.network import Link, Network, plain
from electionlab.model.survival import exceeded_by, survival
from electionlab.sweeps.estimates import Array

MAX_MEMBERS = 9
#: The retransmission delay of Linux's TCP. A lost packet is resent after about this many ms plus
#: one round trip.
RETRANSMISSION_MS = 200.0
_WITHIN_REGION_MS = 1.0
#: The ratios of p99 to the median that we assume if only one percentile is known. The first gives
#: the estimate, and the others give its range.
SPREADS = (8, 2, 30)

#: Maps each ordered pair of member numbers to the round-trip time between the two members.
RoundTrips = dict[tuple[int, int], "Time"]


def duration(ms: float) -> str:
    """Formats a time in ms. Round trips and fsyncs need fractions of a millisecond."""
    return any_duration(ms, precise=True)


class NoTailError(ValueError):
    """The given percentiles end below p99. The highest of them is ``ms``."""

    def __init__(self, name: str, level: float, ms: float) -> None:
        super().__init__(
            f"{name}=p{level:g} of {duration(ms)}: the highest percentile must be p99 or above. "
            "Leaders are lost to the rarest delays, and lower percentiles say nothing about those."
        )
        self.name, self.ms = name, ms


def _from_percentiles(name: str, given: Mapping[Any, Any], spread: float) -> Delay:
    """Returns the distribution. A lone percentile gets a median of p99 divided by ``spread``."""
    try:
        times = {float(level): float(ms) for level, ms in given.items()}
    except (TypeError, ValueError, OverflowError):
        times = {}
    if len(times) == 1:
        [(level, ms)] = times.items()
        if 0 < level < 99 and 0 < ms < math.inf:
            raise NoTailError(name, level, ms)
        if 99 <= level < 100:
            score = NormalDist().inv_cdf
            times[50] = ms / spread ** (score(level / 100) / score(0.99))
    try:
        return percentiles(times)
    except ValueError:
        raise ValueError(
            f"{name}={given!r}: must be percentiles below p100 whose times are above 0 and do not "
            "decrease"
        ) from None


def _with_tail(samples: Delay) -> Delay:
    """Turns samples into a histogram, because a month has longer delays than any that was seen."""
    ordered = np.maximum(samples._samples_ms(), 1e-5)
    evenly, longest = np.linspace(1, ordered.size, 11), np.geomspace(1, ordered.size, 20)
    limits = ordered[-np.concatenate([evenly, longest]).round().astype(int)]
    counts = np.searchsorted(ordered, limits, side="right")
    return histogram(dict(zip(limits, counts, strict=True)), min_ms=ordered[0])


class Time:
    """The distribution of a duration, given as a number, a range, percentiles or a `Delay`.

    If only one percentile is given, ``guessed`` is true, and p99 is ``spread`` times the median.
    """

    def __init__(self, name: str, given: Any, spread: float = SPREADS[0]) -> None:
        self.guessed = isinstance(given, Mapping) and len(given) == 1
        if isinstance(given, Mapping):
            given = _from_percentiles(name, given, spread)
        self.delay = Delay(_core.check_distribution(plain(given), name))
        if self.delay.spec["kind"] == "empirical":
            self.delay = _with_tail(self.delay)
        self._survival, _ = survival(self.delay)
        self.measured: list[list[float]] = self.delay.spec.get("times_ms", [])
        if self.measured and self.measured[-1][0] < 99:
            raise NoTailError(name, *self.measured[-1])
        self.median, self.p99 = self.exceeded_by(0.5), self.exceeded_by(0.01)

    def above(self, ms: Any, *, heavy: bool = False) -> Array:
        """Returns the probability that the duration exceeds ``ms``.

        With ``heavy``, the tail beyond the last given percentile follows a power law instead of a
        log-normal curve. Both tails have the same slope at that percentile, so both fit the
        measurements equally well.
        """
        lognormal = self._survival(np.asarray(ms, dtype=float))
        if not heavy or not self.measured:
            return lognormal
        last = self.measured[-1][1]
        share, further = self._survival(np.array([last, last * 1.001]))
        if further == 0:
            return lognormal
        power = math.log(share / further) / math.log(1.001)
        return np.where(ms > last, share * (last / np.maximum(ms, last)) ** power, lognormal)

    def exceeded_by(self, share: float, *, heavy: bool = False) -> float:
        """Returns the (1 - ``share``) quantile of the duration, in ms."""
        return exceeded_by(lambda ms: self.above(ms, heavy=heavy), share)

    def __str__(self) -> str:
        if self.median == self.p99:
            return duration(self.median)
        text = f"{duration(self.median)} (p99 {duration(self.p99)})"
        return f"an assumed {text}" if self.guessed else text


@dataclasses.dataclass(frozen=True)
class Stalls:
    """A recurring fault that blocks the leader for a while, such as a pause or a slow fsync.

    Attributes:
        kind: "pause", "disk", or the way in which the API server fails.
        length: How long a stall lasts.
        per_hour: How often one begins.
        slow_ms: The time that a slow API server adds to each request.
    """

    kind: str
    length: Time
    per_hour: float
    slow_ms: float = 0.0


@dataclasses.dataclass(frozen=True, kw_only=True)
class Conditions:
    """The environment of a cluster: its size, network, disks, write load and stalls."""

    members: int
    round_trips: RoundTrips
    loss: float
    fsync: Time
    writes_per_second: float
    stalls: tuple[Stalls, ...]

    @property
    def slowest_ms(self) -> float:
        """The median round trip of the slowest link."""
        return max(trip.median for trip in self.round_trips.values())

    @property
    def guessed(self) -> bool:
        """Whether only one percentile is known of some time."""
        times = (self.fsync, *self.round_trips.values(), *(each.length for each in self.stalls))
        return any(time.guessed for time in times)

    @property
    def leaders(self) -> list[int]:
        """The members to try as the initial leader. If all links are alike, member 1 is enough."""
        alike = len(set(self.round_trips.values())) == 1
        return [1] if alike else list(range(1, self.members + 1))

    def network(self, *, calm: bool = False, heavy: bool = False) -> Network:
        """Returns the simulated network.

        With ``calm``, it has no packet loss or latency spikes. For ``heavy``, see `Time.above`.
        """
        links: dict[Any, Link] = {
            ends: Link(
                one_way_delay_ms=_one_way_delay(trip, calm, heavy),
                loss_probability=0 if calm else self.loss,
                retransmission_timeout_ms=RETRANSMISSION_MS + trip.median,
            )
            for ends, trip in self.round_trips.items()
        }
        return Network(**vars(links[1, 2])) if self.leaders == [1] else Network(links=links)


def _one_way_delay(trip: Time, calm: bool, heavy: bool) -> Any:
    half = trip.median / 2
    if calm or not half or trip.delay.spec["kind"] == "constant":
        return 0.95 * half, 1.05 * half
    # Derive the one-way delays from the round-trip times. A slow round trip is usually slow in only
    # one direction. So a one-way delay spikes half as often as a round trip does, but by the same
    # amount.
    shares = [0.1**k for k in range(1, 13 if heavy else 7)]
    spikes = {100 - 50 * share: trip.exceeded_by(share, heavy=heavy) - half for share in shares}
    return percentiles({10: trip.exceeded_by(0.9) / 2 or half, 50: half, **spikes})


def place_members(
    given: Any, members: int | None, regions: Any, spread: float = SPREADS[0]
) -> tuple[int, RoundTrips, str]:
    """Assigns the members to regions, and works out the round-trip time between each pair.

    Returns the number of members, the round-trip times, and a sentence that describes both.
    """
    between = _round_trips_between_regions(given, spread)
    names = list(dict.fromkeys(name for pair in between for name in pair))
    if regions is None:
        count = max(3, len(names)) if members is None else members
        count = whole_number("members", count, len(names), MAX_MEMBERS)
        if count == 1:
            # The other end of a lone member's link is the server that holds its lease.
            only = between[names[0], names[0]]
            return 1, {(1, 2): only, (2, 1): only}, f"A round trip takes {only}."
        regions = sorted((names[k % len(names)] for k in range(count)), key=names.index)
    elif (
        names == [""]
        or not isinstance(regions, (list, tuple))
        or members not in (None, len(regions))
    ):
        raise ValueError(
            f"regions={regions!r}: must list one region for each member, and needs round trips "
            "by region"
        )
    count = whole_number("members", len(regions), 2, MAX_MEMBERS)
    for region in regions:
        if region not in names:
            raise no_such("regions", region, names)
    nearby, trips = Time("round_trip_ms", _WITHIN_REGION_MS), {}
    for (i, a), (j, b) in itertools.permutations(enumerate(regions, 1), 2):
        trip = between.get((a, b)) or between.get((b, a)) or (nearby if a == b else None)
        if trip is None:
            raise ValueError(f"round_trip_ms: the round trip {a}/{b} is missing")
        trips[i, j] = trip
    if names == [""]:
        return count, trips, f"A round trip takes {trips[1, 2]}."
    places = ", ".join(f"{regions.count(name)} in {name}" for name in names)
    times = [f"{a}/{b} {trip}" for (a, b), trip in between.items()]
    times += [f"{nearby} within a region"] if nearby in trips.values() else []
    return count, trips, f"Members: {places}. Round trips: {', '.join(times)}."


def _round_trips_between_regions(given: Any, spread: float) -> dict[tuple[str, str], Time]:
    if isinstance(given, np.ndarray):
        given = given.tolist()
    if isinstance(given, list):
        given = _name_regions(given)
    if not isinstance(given, Mapping) or not any(isinstance(key, (str, tuple)) for key in given):
        return {("", ""): Time("round_trip_ms", given, spread)}
    between = {}
    for key, time in given.items():
        pair = key if isinstance(key, tuple) else str(key).split("/")
        if len(pair) != 2 or not all(pair):
            raise ValueError(f"round_trip_ms={key!r}: must name two regions, such as 'east/west'")
        between[str(pair[0]), str(pair[1])] = Time("round_trip_ms", time, spread)
    return between


def _name_regions(rows: Sequence[Any]) -> dict[tuple[str, str], Any]:
    """Converts a matrix of round-trip times to a dict whose keys are pairs of regions.

    The regions get the names A, B, C and so on. The matrix may also be given as a flat list of its
    upper triangle.
    """
    for size in range(2, MAX_MEMBERS + 1):
        names = "ABCDEFGHI"[:size]
        if len(rows) == size and all(isinstance(r, list) and len(r) == size for r in rows):
            return {
                (names[i], names[j]): rows[i][j]
                for i, j in itertools.product(range(size), repeat=2)
                if i < j or rows[i][j] != (0 if i == j else rows[j][i])
            }
        if len(rows) == math.comb(size, 2) and not any(isinstance(r, list) for r in rows):
            return dict(zip(itertools.combinations(names, 2), rows, strict=True))
    raise ValueError(
        f"round_trip_ms={reprlib.repr(rows)}: must be a square matrix for 2 to {MAX_MEMBERS} "
        "regions, or one time for each pair of regions, such as three times for A/B, A/C and B/C; "
        "for measurements, write el.delays.empirical(samples_ms)"
    )
