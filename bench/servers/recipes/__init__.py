"""Other people's election code, which a `Contest` can run in place of `electionlab.client`.

Each class has the client's methods ``campaign``, ``resign`` and ``close``.
"""

import dataclasses
import threading


@dataclasses.dataclass
class Claim:
    """A contender's belief that it leads. It stands in for the client's `Leadership`.

    Attributes:
        token: The fencing token.
        lost: Set when the contender notices that it no longer leads.
    """

    token: int = 0
    lost: threading.Event = dataclasses.field(default_factory=threading.Event)
