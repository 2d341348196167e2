"""The appearance of roles, terms and messages in plots. The debugger shares that of terms.

It is kept apart from the plots so that saving an HTML page does not wait for Matplotlib to load.
"""

from __future__ import annotations

import dataclasses

#: The colours of the debugger's light theme, in debugger/web/simple.css.
INK, SOFT_INK = "#1B2330", "#566070"
LEAD, CANDIDATE, YES, NO = "#0B5CAD", "#A34A00", "#0B6E63", "#B3261E"

#: The colours of log entries, by term. Term t gets the colour `TERMS[t % len(TERMS)]`. White text
#: is readable on every colour.
TERMS = ("#555555", "#117A6B", "#C04A00", "#332288", "#AA3377", "#6B6B00", "#0072B2", "#7A3E1D")


@dataclasses.dataclass(frozen=True)
class RoleStyle:
    """The appearance of a role in plots.

    Attributes:
        colour: The fill colour of its bar or node.
        height: The height of its bar on a lifeline, as a fraction of the lane.
        edge: The colour of its outline.
        text: The colour of text on its bar or node.
        dashes: The line style of its outline.
    """

    colour: str
    height: float
    edge: str
    text: str = INK
    dashes: str = "-"


ROLES: dict[str, RoleStyle] = {
    "follower": RoleStyle("#E4E9F0", 0.0, "#B4BBC5", SOFT_INK),
    "candidate": RoleStyle("#FBE6CF", 0.3, "#D08A3E", CANDIDATE),
    "leader": RoleStyle(LEAD, 0.3, LEAD, "#FFFFFF"),
    "down": RoleStyle("#FFFFFF", 0.3, SOFT_INK, NO, ":"),
    "paused": RoleStyle("#FBFAF7", 0.3, SOFT_INK, SOFT_INK),
    "service": RoleStyle("#E4E9F0", 0.08, "#E4E9F0"),
}


@dataclasses.dataclass(frozen=True)
class SignStyle:
    """The look of the messages with one sign: colour, and line width in points."""

    colour: str
    width: float


#: The style of each sign that a protocol can give a message; see `traces.trace.MessageLabel`.
SIGNS: dict[str, SignStyle] = {
    "ask": SignStyle(CANDIDATE, 1.1),
    "entries": SignStyle(INK, 1.1),
    "yes": SignStyle(YES, 1.1),
    "no": SignStyle(NO, 1.1),
    "lead": SignStyle(LEAD, 1.1),
    "stale": SignStyle(NO, 2.6),  # given by the plot to an accepted stale write
    "fenced": SignStyle(INK, 2.6),  # given by the plot to a refused stale write
    "beat": SignStyle("#8D97A5", 0.6),
    "ack": SignStyle("#A9B1BC", 0.6),
}
#: The signs of routine messages, which are drawn faintly so that the others stand out.
ROUTINE = ("beat", "ack")
