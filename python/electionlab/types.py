"""The types that functions and methods return or raise, for annotations and ``isinstance``.

The results of sweeps, checks and studies are in `electionlab.sweeps`, `electionlab.checker` and
`electionlab.studies`.
"""

from electionlab._core import Event, PendingEvent
from electionlab._util.attributes import public_module
from electionlab._util.ballot import Ballot
from electionlab._util.validation import UsageWarning
from electionlab.cluster.cluster import Leader, Metrics, Node, NoLeader
from electionlab.cluster.outcomes import Diagnosis, Failover, LogEntry, Nodes
from electionlab.tools.test_raft.result import RaftTest
from electionlab.traces.observed import ObservedTrace
from electionlab.traces.trace import Note, Row, TraceError

__all__ = [
    "Ballot",
    "Diagnosis",
    "Event",
    "Failover",
    "Leader",
    "LogEntry",
    "Metrics",
    "NoLeader",
    "Node",
    "Nodes",
    "Note",
    "ObservedTrace",
    "PendingEvent",
    "RaftTest",
    "Row",
    "TraceError",
    "UsageWarning",
]


public_module(__name__)
