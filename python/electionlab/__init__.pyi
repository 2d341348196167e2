# What electionlab offers, and where each name lives. __init__.py reads this file, too: a name that
# is imported here is there, and its module is loaded when somebody first asks for one of its room.

from electionlab import look as look
from electionlab import museum as museum
from electionlab import real as real
from electionlab._core import Event, PendingEvent, __version__
from electionlab.checker.check import (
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
from electionlab.checker.graph import StateGraph
from electionlab.checker.matrix import Matrix, matrix
from electionlab.checker.shrink import ShrunkRun, shrink
from electionlab.classroom import exercises as exercises
from electionlab.classroom import stories as stories
from electionlab.classroom.cases import Case, CaseResult, cases
from electionlab.classroom.grading import Grade, Task, tasks
from electionlab.classroom.hand_ins import grade, grades_frame
from electionlab.cluster import protocols as protocols
from electionlab.cluster.acknowledged import acknowledged, acknowledged_share
from electionlab.cluster.actions import (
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
    mend,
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
from electionlab.cluster.answers import answers
from electionlab.cluster.cluster import Cluster, Leader, Metrics, Node, NoLeader
from electionlab.cluster.network import (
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
from electionlab.cluster.outcomes import LogEntry
from electionlab.cluster.presets import Preset, presets
from electionlab.cluster.protocols import *  # noqa: F403  (one class for each protocol of the engine)
from electionlab.cluster.quorums import Quorum
from electionlab.cluster.trace import Trace, TraceError
from electionlab.cluster.user_protocol import Message, NodeContext, UserProtocol
from electionlab.real.advise.advice import advise
from electionlab.real.advise.result import Advice
from electionlab.real.audit.auditing import audit
from electionlab.real.audit.result import Audit
from electionlab.real.conform.judgement import Conformance, conform
from electionlab.studies.comparable import comparable
from electionlab.studies.comparison import Comparison, compare
from electionlab.studies.faults import FAULTS
from electionlab.studies.requirements import Requirements, requirements
from electionlab.studies.soak import Soak, soak
from electionlab.sweeps import experiments as experiments
from electionlab.sweeps.detectors import DetectorCurve, detector_curve, plot_detector_curve
from electionlab.sweeps.formulas import NfdQuality, nfd_s_quality, phi
from electionlab.sweeps.result import Sweep
from electionlab.sweeps.samplers import grid, latin_hypercube, zipped
from electionlab.sweeps.sweep import Precision, sweep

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
    "mend",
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
