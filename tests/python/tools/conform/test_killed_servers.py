"""`conform` on a model of the tester of MIT 6.5840, whose killed servers go on printing."""

from __future__ import annotations

import dataclasses
import random
from pathlib import Path

import pytest

import electionlab as el

#: What a program prints besides its changes of role: nothing, each write, or its state at any time.
STYLES = ("changes", "writes", "states")


@dataclasses.dataclass
class Instance:
    """One instance of a server. ``disk`` holds its term and its vote."""

    name: int
    disk: list[int]
    term: int = 0
    vote: int = -1
    role: str = "follower"
    timeouts_left: int = 10**6


class Course:
    """Runs Raft's elections as the tester does. ``forgets`` is what a restart wrongly loses."""

    def __init__(self, seed: int, style: str, forgets: str = "") -> None:
        self.draw, self.style, self.forgets = random.Random(seed), style, forgets
        self.lines: list[str] = []
        self.alive: dict[int, Instance] = {}
        self.killed: list[Instance] = []
        self.disks: dict[int, list[int]] = {}

    def say(self, s: Instance, text: str) -> None:
        self.lines.append(f"{len(self.lines)} RAFT S{s.name} {text}")

    def change(self, s: Instance, role: str, term: int, vote: int) -> None:
        if (role, term) != (s.role, s.term):
            self.say(s, f"{role} term={term}")
        s.role, s.term, s.vote = role, term, vote
        s.disk[:] = term, vote
        if self.style == "writes":
            self.say(s, f"stored term={term} vote={vote}")

    def crash(self, name: int) -> None:
        """The instance is cut off, and its successor gets a copy of its disk."""
        if s := self.alive.pop(name, None):
            self.disks[name], s.timeouts_left = list(s.disk), self.draw.randint(0, 4)
            self.killed.append(s)

    def start(self, name: int) -> None:
        self.crash(name)
        term, vote = disk = self.disks[name]
        term, vote = {"": (term, vote), "vote": (term, -1), "term": (0, -1)}[self.forgets]
        self.alive[name] = Instance(name, disk, term, vote)
        self.say(self.alive[name], "start")

    def tick(self, s: Instance, peers: list[Instance]) -> None:
        s.timeouts_left -= 1
        if self.style == "states":
            self.say(s, f"{s.role} term={s.term} vote={s.vote}")
        if s.role != "leader":
            self.change(s, "candidate", s.term + 1, s.name)
        votes = 1
        for peer in peers:
            if peer.term < s.term or (peer.term == s.term and s.role == "leader"):
                self.change(peer, "follower", s.term, peer.vote if peer.term == s.term else -1)
            if s.role == "candidate" and (peer.term, peer.vote) == (s.term, -1):
                self.change(peer, "follower", s.term, s.name)
                self.say(peer, f"grant term={s.term} to={s.name}")
                self.say(s, f"granted term={s.term} from={peer.name}")
                votes += 1
        if s.role == "candidate" and 2 * votes > len(self.disks):
            self.change(s, "leader", s.term, s.name)

    def run(self, tests: int, steps: int = 60) -> str:
        draw = self.draw
        for _ in range(tests):
            self.disks = {name: [0, -1] for name in range(draw.choice([3, 5]))}
            for name in list(self.disks):
                if self.killed:
                    self.tick(draw.choice(self.killed), [])
                self.start(name)
            self.lines.append("Test (3C): crashes ...")
            for _ in range(steps):
                name, luck = draw.randrange(len(self.disks)), draw.random()
                self.killed = [s for s in self.killed if s.timeouts_left > 0]
                if luck < 0.1:
                    self.crash(name)
                elif luck < 0.3:
                    self.start(name)
                elif luck < 0.6 and self.killed:
                    self.tick(draw.choice(self.killed), [])
                elif s := self.alive.get(name):
                    others = [peer for peer in self.alive.values() if peer is not s]
                    self.tick(s, [peer for peer in others if draw.random() < 0.7])
            self.lines.append("  ... Passed --   3.0  3   52   14000    0")
            for name in list(self.alive):
                self.crash(name)
        return "\n".join(self.lines)


def verdicts(folder: Path, style: str, forgets: str = "") -> dict[int, el.types.Conformance]:
    """Returns the result for each seed."""
    found = {}
    for seed in range(12):
        (folder / "log").write_text(Course(seed, style, forgets).run(tests=1 + seed % 2))
        found[seed] = el.conform(folder / "log")
    return found


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_a_correct_raft_is_not_accused(tmp_path: Path, style: str) -> None:
    for seed, result in verdicts(tmp_path, style).items():
        excused = result.verdict == "unknown" and "rf.killed()" in result.sentence
        assert excused or result.verdict == "valid", f"seed {seed}: {result}"


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_a_raft_that_forgets_its_term_is_still_refused(tmp_path: Path, style: str) -> None:
    results = verdicts(tmp_path, style, "term")
    missed = [seed for seed, result in results.items() if result.verdict != "invalid"]
    assert len(missed) <= len(results) // 3, f"seeds {missed}"


@pytest.mark.slow
@pytest.mark.parametrize("ghost", ["S1 candidate term=3", "S1 follower term=2"])
def test_a_killed_instance_may_print_again_after_a_long_silence(tmp_path: Path, ghost: str) -> None:
    def test(term: int, *more: str) -> list[str]:
        lines = ["S0 start", "S1 start", "S2 start", f"S0 candidate term={term}"]
        lines += [f"S1 grant term={term} to=0", f"S0 leader term={term}", *more]
        return [*(f"1 RAFT {line}" for line in lines), "  ... Passed --"]

    def verdict(first_term: int) -> str:
        silent = test(7, *["S0 leader term=7"] * 5100)
        (tmp_path / "log").write_text("\n".join(test(first_term) + silent + test(5, ghost)))
        return el.conform(tmp_path / "log").verdict

    assert (verdict(2), verdict(7)) == ("unknown", "invalid")


@pytest.mark.parametrize(
    ("before", "after", "rule"),
    [
        ("S1 candidate term=3; S1 stored term=3 vote=1", "S1 follower term=2", None),
        ("S1 follower term=2", "S1 follower term=5; S1 candidate term=3", None),
        ("S1 stored term=2 vote=0", "S1 grant term=2 to=2", "one_vote_per_term"),
        ("S1 stored term=2 vote=0", "S1 stored term=2 vote=-1", "one_vote_per_term"),
        ("S1 stored term=3 vote=-1", "S1 follower term=2", "term_never_decreases"),
    ],
)
def test_only_what_a_killed_instance_can_print_is_excused(
    tmp_path: Path, before: str, after: str, rule: str | None
) -> None:
    first = "S0 start; S1 start; S2 start; S0 candidate term=2; S1 grant term=2 to=0"
    lines = f"{first}; S0 leader term=2; {before}; S1 start; {after}".split("; ")
    (tmp_path / "log").write_text("\n1 RAFT ".join(["Test (3C): crashes ...", *lines]))
    result = el.conform(tmp_path / "log")
    assert (result.verdict, result.rule) == ("invalid" if rule else "unknown", rule)
