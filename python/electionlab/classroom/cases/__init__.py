"""Runnable use cases and known hard cases of leader election."""

from electionlab.classroom.cases import hard, work
from electionlab.classroom.cases.case import Case, CaseResult, Cases
from electionlab.classroom.cases.panels import Bars, Holders, Panel, Shares, Timeline

#: Every case by name.
#:
#: >>> import electionlab as el
#: >>> el.cases["herd"].title
#: 'The herd effect after a leader crashes'
cases: Cases = Cases(
    {one.name: one for part in (work, hard) for one in vars(part).values() if isinstance(one, Case)}
)

__all__ = ["Bars", "Case", "CaseResult", "Cases", "Holders", "Panel", "Shares", "Timeline", "cases"]
