"""A model of Kafka's partitions, whose leaders are appointed by the controller.

The brokers elect one controller. For each partition, the controller picks as leader the first
replica in the assignment that is alive and in sync. Nobody votes. If no such replica exists, the
partition has no leader, unless unclean elections are allowed. In that case the first live replica
leads, and the records that it lacks are lost.

Source: Apache Kafka, ``PartitionStateMachine`` (offlinePartitionLeaderElection) and the
documentation's section "Replication".

The model fixes min.insync.replicas at 1, and leaves out the time after which a replica counts as
lagging.
"""

from __future__ import annotations

import dataclasses


@dataclasses.dataclass
class TopicPartition:
    """The state of one Kafka partition: its replicas, its leader and their record counts.

    Attributes:
        replicas: The brokers that store the partition, with the preferred leader first.
        unclean: Whether a replica that is not in sync may be chosen.
        in_sync: Replicas that have every acknowledged record (the ISR).
        leader: Its leader, or None if it is offline.
        epoch: How many leaders were chosen.
        records: How many records each replica has.
        acknowledged: The number of records that reached every in-sync replica.
        lost: Acknowledged records that no later leader had.
    """

    replicas: tuple[int, ...]
    unclean: bool = False
    in_sync: set[int] = dataclasses.field(default_factory=set)
    leader: int | None = None
    epoch: int = 0
    records: dict[int, int] = dataclasses.field(default_factory=dict)
    acknowledged: int = 0
    lost: int = 0

    def __post_init__(self) -> None:
        self.in_sync = set(self.replicas)
        self.records = dict.fromkeys(self.replicas, 0)
        self.choose(self.in_sync)

    def choose(self, living: set[int]) -> None:
        """Picks a new leader for the partition, unless the current one is alive."""
        if self.leader in living:
            return
        clean = [r for r in self.replicas if r in living and r in self.in_sync]
        dirty = [r for r in self.replicas if r in living] if self.unclean else []
        self.leader = next(iter(clean or dirty), None)
        if self.leader is None:
            return
        self.epoch += 1
        if not clean:
            self.in_sync = {self.leader}
        kept = self.records[self.leader]
        self.lost += max(self.acknowledged - kept, 0)
        self.acknowledged = min(self.acknowledged, kept)
        # Followers truncate their logs to the length of the new leader's log.
        for replica in self.replicas:
            self.records[replica] = min(self.records[replica], kept)

    def shrink(self, gone: int) -> None:
        """Removes a replica from the set of in-sync replicas, but never removes the last one."""
        if len(self.in_sync) > 1:
            self.in_sync.discard(gone)

    def produce(self, living: set[int], lagging: set[int]) -> None:
        """Appends one record at the leader and at every live replica that is not lagging."""
        if self.leader not in living or self.leader is None:
            return
        self.records[self.leader] += 1
        for replica in self.replicas:
            if replica in living and replica not in lagging:
                self.records[replica] = self.records[self.leader]
                self.in_sync.add(replica)
        self.acknowledged = min(self.records[r] for r in self.in_sync)
