"""Declares which timers are timeouts, and which actions skip time, for plots and pages."""

#: The timeouts of each built-in protocol that has timers, by the protocol's base name. A timeout
#: ends a wait for other nodes. The remaining timers only pace a node's own work, such as its
#: heartbeats. If a protocol is not listed, nothing tells its timers apart, so all of them count.
TIMEOUTS: dict[str, tuple[str, ...]] = {
    "bully": ("leader", "answer", "coordinator"),
    "etcd_recipe": ("deadline",),
    "flood_max": (),
    "garcia_molina": ("answer", "leader"),
    "heartbeat_election": ("suspect",),
    "invitation": ("step", "leader"),
    "kubernetes_lease": ("deadline",),
    "lease": ("expiry",),
    "multi_paxos": ("leader",),
    "omega": ("silence",),
    "paxos": ("propose", "backoff", "round"),
    "raft": ("election",),
    "raft_log": ("election",),
    "ring": ("leader", "ack", "round"),
    "swim": ("ack", "suspicion"),
    "viewstamped": ("leader", "view_change"),
    "zab": ("finalize", "read", "phase"),
    "zk_lock": ("silence", "fence"),
    "zk_recipe": ("silence",),
}

#: The actions that do at once what would otherwise take time.
SKIPS_TIME = ("deliver", "fire", "tick", "send")
