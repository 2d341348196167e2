# What electionlab offers, and where each name lives. __init__.py reads this file, too: a name that
# is imported here is there, and its module is loaded when somebody first asks for one of its room.

from electionlab import museum as museum
from electionlab import plot as plot
from electionlab import real as real
from electionlab._core import Event, PendingEvent, __version__
from electionlab.advice.result import Advice
from electionlab.advice.run import advise
from electionlab.auditing.result import Audit
from electionlab.auditing.run import audit
from electionlab.checker.fault_matrix import Matrix, matrix
from electionlab.checker.graph import StateGraph
from electionlab.checker.search import (
    Bounds,
    Budget,
    CheckedState,
    CheckError,
    CheckResult,
    EventualResult,
    Run,
    Timing,
    check,
    check_eventually,
    state_graph,
)
from electionlab.checker.shrinking import ShrunkRun, shrink
from electionlab.classroom import exercises as exercises
from electionlab.classroom import stories as stories
from electionlab.classroom.case_studies import Case, CaseResult, cases
from electionlab.classroom.grading import Grade, Task, tasks
from electionlab.classroom.submissions import grade, grades_frame
from electionlab.cluster.cluster import Cluster, Leader, Metrics, Node, NoLeader
from electionlab.cluster.outcomes import LogEntry
from electionlab.conformance.run import Conformance, conform
from electionlab.model import protocols as protocols
from electionlab.model.actions import (
    Action,
    at,
    at_random,
    command,
    crash,
    cut,
    delay,
    deliver,
    drop,
    duplicate,
    fire,
    heal,
    isolate,
    partition,
    pause,
    restart,
    resume,
    send,
    set_clock,
    set_disk,
    set_link,
    set_options,
    set_state,
    set_timer,
    slow,
    start,
    tick,
    when,
)
from electionlab.model.network import (
    Delay,
    Link,
    Machine,
    Network,
    Resource,
    empirical,
    exponential,
    histogram,
    hyperexponential,
    lognormal,
    normal,
    pareto,
    percentiles,
)
from electionlab.model.presets import Preset, presets
from electionlab.model.protocols import *  # noqa: F403  (one class for each protocol of the engine)
from electionlab.model.quorums import Quorum
from electionlab.model.user_protocol import Message, NodeContext, UserProtocol
from electionlab.studies.comparison.faults import FAULTS
from electionlab.studies.comparison.run import Comparison, compare
from electionlab.studies.comparison.selection import Requirements, requirements
from electionlab.studies.comparison.settings import comparable
from electionlab.studies.detectors.curve import DetectorCurve, detector_curve, plot_detector_curve
from electionlab.studies.soak_testing.run import Soak, soak
from electionlab.sweeps import experiments as experiments
from electionlab.sweeps.formulas import NfdQuality, nfd_s_quality, phi
from electionlab.sweeps.result import Sweep
from electionlab.sweeps.run import Precision, sweep
from electionlab.sweeps.samplers import grid, latin_hypercube, zipped
from electionlab.traces.availability import acknowledged, acknowledged_share
from electionlab.traces.client_history import answers
from electionlab.traces.trace import Trace, TraceError

__all__ = [
    "FAULTS",
    "Action",
    "Advice",
    "Audit",
    "Bounds",
    "Budget",
    "Case",
    "CaseResult",
    "CheckError",
    "CheckResult",
    "CheckedState",
    "Cluster",
    "Comparison",
    "Conformance",
    "Delay",
    "DetectorCurve",
    "Event",
    "EventualResult",
    "Grade",
    "Leader",
    "Link",
    "LogEntry",
    "Machine",
    "Matrix",
    "Message",
    "Metrics",
    "Network",
    "NfdQuality",
    "NoLeader",
    "Node",
    "NodeContext",
    "PendingEvent",
    "Precision",
    "Preset",
    "Quorum",
    "Requirements",
    "Resource",
    "Run",
    "ShrunkRun",
    "Soak",
    "StateGraph",
    "Sweep",
    "Task",
    "Timing",
    "Trace",
    "TraceError",
    "UserProtocol",
    "__version__",
    "acknowledged",
    "acknowledged_share",
    "advise",
    "answers",
    "at",
    "at_random",
    "audit",
    "cases",
    "check",
    "check_eventually",
    "command",
    "comparable",
    "compare",
    "conform",
    "crash",
    "cut",
    "delay",
    "deliver",
    "detector_curve",
    "drop",
    "duplicate",
    "empirical",
    "exponential",
    "fire",
    "grade",
    "grades_frame",
    "grid",
    "heal",
    "histogram",
    "hyperexponential",
    "isolate",
    "latin_hypercube",
    "lognormal",
    "matrix",
    "nfd_s_quality",
    "normal",
    "pareto",
    "partition",
    "pause",
    "percentiles",
    "phi",
    "plot_detector_curve",
    "presets",
    "requirements",
    "restart",
    "resume",
    "send",
    "set_clock",
    "set_disk",
    "set_link",
    "set_options",
    "set_state",
    "set_timer",
    "shrink",
    "slow",
    "soak",
    "start",
    "state_graph",
    "sweep",
    "tasks",
    "tick",
    "when",
    "zipped",
]
__all__ += protocols.__all__
