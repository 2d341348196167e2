"""Elects one leader among the copies of a service, through etcd or ZooKeeper.

::

    from electionlab.client import EtcdElection

    with EtcdElection("127.0.0.1:2379", "/jobs/backup", name="host-a", ttl_s=10) as election:
        while True:
            with election.lead() as leadership:
                while not leadership.lost.wait(1):
                    do_one_step(fencing_token=leadership.token)

Both ``with`` statements also work as ``async with``, and a loss then cancels the inner block.
`ZooKeeperElection` has the same methods, which `Election` describes. The guide "A leader for my
service" states what the client promises. This package imports nothing else of electionlab, and logs
to the logger "electionlab.client".
"""

from ._election import Election, Leadership
from ._errors import (
    ClosedError,
    ElectionError,
    NotLeaderError,
    RefusedError,
    UnavailableError,
)
from ._etcd import EtcdElection
from ._service import Leader
from ._zookeeper import ZooKeeperElection

__all__ = [
    "ClosedError",
    "Election",
    "ElectionError",
    "EtcdElection",
    "Leader",
    "Leadership",
    "NotLeaderError",
    "RefusedError",
    "UnavailableError",
    "ZooKeeperElection",
]


# This package imports nothing else of electionlab, so it cannot call `public_module`.
def __dir__() -> list[str]:
    return __all__
