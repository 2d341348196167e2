"""Runnable use cases and known hard cases of leader election."""

from electionlab.classroom.case_studies import hard_cases, use_cases
from electionlab.classroom.case_studies.case import Case, CaseResult, Cases
from electionlab.classroom.case_studies.panels import Bars, Holders, Panel, Shares, Timeline

#: Every case by name.
#:
#: >>> import electionlab as el
#: >>> el.classroom.cases["handover"].title
#: 'A graceful handover compared with a crash'
cases: Cases = Cases(
    {
        one.name: one
        for part in (use_cases, hard_cases)
        for one in vars(part).values()
        if isinstance(one, Case)
    }
)

__all__ = ["Bars", "Case", "CaseResult", "Cases", "Holders", "Panel", "Shares", "Timeline", "cases"]
