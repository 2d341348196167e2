"""A collection of documented election bugs, which the model checker reproduces.

Each bug is an "exhibit". A flag switches the bug on in a protocol, and the checker finds the
shortest run in which it does harm.

>>> from electionlab import museum
>>> shown = museum.run("double-vote")
>>> len(shown.run), shown.repaired.violated
(6, False)
"""

from __future__ import annotations

from collections.abc import Sequence

from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained
from electionlab._util.validation import Named
from electionlab.museum import classics, raft, raft_log, services
from electionlab.museum.exhibit import Beside, Exhibit, Shown
from electionlab.museum.textbook import TEXTBOOK, Mistake

_GROUPS = ("A", "B", "log", "membership", "textbook")


class Exhibits(Named[Exhibit]):
    """A read-only mapping from names to exhibits."""

    kind = "exhibit"


def _collect_exhibits(*families: Sequence[Exhibit]) -> Exhibits:
    every = sorted((e for family in families for e in family), key=lambda e: _GROUPS.index(e.group))
    return Exhibits({exhibit.name: exhibit for exhibit in every})


#: Every documented bug (exhibit) by name, ordered by the exhibit's `group`.
EXHIBITS: Exhibits = _collect_exhibits(
    raft.EXHIBITS, raft_log.EXHIBITS, services.EXHIBITS, classics.EXHIBITS
)


@explained
def names() -> list[str]:
    """The names of all exhibits."""
    return list(EXHIBITS)


@explained
def run(name: str) -> Shown:
    """Checks an exhibit's protocol with and without its bug.

    Args:
        name: One of `names`.

    Returns:
        The checker's verdicts with and without the bug, and the shortest failing run.

    Raises:
        ValueError: There is no such exhibit. The message lists the valid names.
    """
    return EXHIBITS[name].run()


__all__: Sequence[str] = [
    "EXHIBITS",
    "TEXTBOOK",
    "Beside",
    "Exhibit",
    "Exhibits",
    "Mistake",
    "Shown",
    "names",
    "run",
]

public_module(__name__)
