"""Patterns for the election-related log lines of etcd, hashicorp/raft and ZooKeeper.

The patterns cover both old and new versions of each system.
"""

from __future__ import annotations

from electionlab.tools.logs.events import Format, Kind, Rule


def _systemd_rules(units: str) -> list[Rule]:
    """Returns the rules that match systemd's log lines about a service that stops or dies."""
    exited = rf"(?:{units})[\w@.-]{{0,40}}: ~, code="
    return [
        Rule(Kind.STOP, "Stopping ", rf"\[1\]: ~(?i:.{{0,30}}(?:{units}))"),
        Rule(Kind.STOP, "Main process exited", exited + r"\w+, status=(?:143|15)\b"),
        Rule(Kind.DIED, "Main process exited", exited + r"\w+, status=(?!143|15\b|0)"),
    ]


_LOG_POSITION = r"\[logterm[^\]]{0,90}\]"
_VOTE_MESSAGE = "(?P<detail>Msg(?:Pre)?Vote)"

ETCD = Format(
    "etcd",
    [
        "etcdserver/",
        "| etcdserver",
        "etcdmain",
        "rafthttp",
        "raft.node: ",
        "mvcc/",
        "| mvcc",
        "er at term ",
        "date at term ",
        "an etcd server",
        "wal/wal.go",
        "local-member-id",
        "v3rpc/",
        " etcd[",
        " [logterm: ",
        "since quorum is not active",
        "| wal: ",
    ],
    r'[,{] ?\\?"local-member-id\\?": ?\\?"([0-9a-f]{1,16})',
    r"ed leader [\w ]{1,50} at term (\d+)",
    Rule(Kind.FOLLOWER, " became follower at term ", "<member>~<term>"),
    Rule(Kind.CANDIDATE, "candidate at term ", "<member> became (?P<detail>pre-)?~<term>"),
    Rule(Kind.WON, " became leader at term ", "<member>~<term>"),
    Rule(Kind.LEADER, " became leader at term ", "<member>~<term>"),
    Rule(Kind.LOST, "raft.node: ", "~<member> (?:lost leader|changed leader from) <peer> "),
    Rule(
        Kind.FOLLOWS,
        "raft.node: ",
        r"~<member> (?:elected leader|changed leader from \w+ to) <peer> at term <term>",
    ),
    Rule(Kind.TIMEOUT, " is starting a new election at term ", "<member>~<term>"),
    Rule(
        Kind.ASKS,
        " [logterm: ",
        f"<member> {_LOG_POSITION} sent {_VOTE_MESSAGE} request to <peer> at term <term>",
    ),
    Rule(
        Kind.ASKED,
        " [logterm: ",
        rf"<member> {_LOG_POSITION} (?:cast|rejected|ignored) {_VOTE_MESSAGE} \w+ <peer> "
        f"{_LOG_POSITION} at term <term>",
    ),
    Rule(
        Kind.VOTED,
        " [logterm: ",
        f"<member> {_LOG_POSITION} cast MsgVote for <peer> {_LOG_POSITION} at term <term>",
    ),
    Rule(
        Kind.ANSWER,
        "VoteResp ",
        f"<member> received {_VOTE_MESSAGE}Resp (?:rejection )?from <peer> at term <term>",
    ),
    Rule(
        Kind.HIGHER,
        "er term from ",
        r"<member> \[term: \d+\] received a <detail> message with high~<peer> \[term: <term>",
    ),
    Rule(
        Kind.HEARD,
        "er term from ",
        r"<member> \[term: \d+\] ignored a <detail> message with low~<peer>",
    ),
    Rule(Kind.NO_QUORUM, " stepped down to follower since quorum is not active", "<member>~"),
    Rule(Kind.LEADERLESS, " no leader", "<member>~ at term|/health (?:false|error);~"),
    Rule(Kind.TRANSFER, " received MsgTimeoutNow from ", r"<member> \[term <term>\]~<peer>"),
    Rule(Kind.HANDOVER, " starts to transfer leadership to ", r"<member> \[term <term>\]~<peer>"),
    Rule(Kind.DEPOSED, "leadership transfer finished", peer="new-leader-member-id"),
    Rule(Kind.START, "newRaft ", r"~<member> \[peers: \[[^\]]*\], term: <term>"),
    Rule(Kind.STOP, " shutting down", r"received (?:\w+ )?signal[;,]~"),
    Rule(Kind.STOP, "closing etcd server"),
    Rule(Kind.REMOVED, "has been permanently removed from the cluster"),
    Rule(Kind.REMOVED, "data-dir used by this member must be removed"),
    Rule(
        Kind.LATE,
        "failed to send out heartbeat on time",
        r"~(?: \(exceeded the \S+ timeout for <span>)?",
        span="exceeded-duration",
    ),
    Rule(
        Kind.HEARTBEAT,
        "failed to send out heartbeat on time",
        r"~(?: \(exceeded the <span>)?",
        span="heartbeat-interval",
    ),
    Rule(Kind.FSYNC, "slow fdatasync", span="took"),
    Rule(Kind.FSYNC, "sync duration of ", "~<span>"),
    Rule(Kind.DISK_ERROR, "failed to save Raft hard state and entries"),
    Rule(
        Kind.LINK,
        " TCP streaming connection with ",
        "lost(?: the)?~(?:peer <peer>)?",
        peer="remote-peer-id",
        detail="error",
    ),
    Rule(
        Kind.REACHED,
        " TCP streaming connection with ",
        "established(?: a)?~(?:peer <peer>)?",
        peer="remote-peer-id",
    ),
    Rule(Kind.LINK, "peer became inactive", peer="peer-id", detail="error"),
    Rule(Kind.LINK, " on stream M", r"failed to \w+ <peer>~(?P<detail>.*)"),
    Rule(Kind.PROBE, "prober detected unhealthy status", peer="remote-peer-id", detail="error"),
    Rule(Kind.PROBE, "health check for peer ", "~<peer> could not connect: (?P<detail>.*)"),
    Rule(Kind.NAME, "starting an etcd server", detail="name"),
    Rule(Kind.URLS, "starting an etcd server", detail="initial-cluster"),
    Rule(Kind.HEARTBEAT, "starting an etcd server", span="heartbeat-interval"),
    Rule(Kind.ELECTION, "starting an etcd server", span="election-timeout"),
    Rule(Kind.HEARTBEAT, ": heartbeat = ", "~<span>"),
    Rule(Kind.ELECTION, ": election = ", "~<span>"),
    Rule(
        Kind.NAME,
        "published ",
        r"~(?:local member|\{Name:<detail>)",
        detail="local-member-attributes",
    ),
    Rule(
        Kind.CLUSTER,
        "published ",
        r"~(?:local member|\{.* to cluster <detail>)",
        detail="cluster-id",
    ),
    Rule(
        Kind.URL,
        "added member",
        r"~(?: <peer> <detail>)?",
        peer="added-peer-id",
        detail="added-peer-peer-urls",
    ),
    Rule(Kind.VOTERS, " switched to configuration voters=", r"<member>~\((?P<detail>[0-9 ]+)\)"),
    *_systemd_rules("etcd"),
)

_PEER_AND_ERROR = r"(?: (?P<peer>\{[^}]*\}|[^ ]+:\d+):(?P<detail>.*))?"
_TO_PEER = r"~(?: to peer (?P<peer>\{[^}]*\}|[^ ]+:\d+))?"

# Old versions of hashicorp/raft capitalise their messages and new ones do not, so some keywords
# below omit their first letter.
HASHICORP = Format(
    "hashicorp/raft",
    [
        ".raft: ",
        "] raft: ",
        "]  raft: ",
        '"@module',
        " agent.server",
        " nomad: ",
        "Node at ",
        "]  agent: ",
        "]  core: ",
        "] nomad.",
        "]  nomad.",
        "No cluster leader",
    ],
    r"Node at (?!\[::\]|0\.0\.0\.0)([^ ]{1,260}) \[",
    r"""(?:last-leader(?:-addr)?(?:=|\\?":)|timeout from )[\\"]*([^\s\\",}]+)""",
    Rule(Kind.FOLLOWER, "ollower state", "entering [fF]~", peer="leader-id leader-address leader"),
    Rule(Kind.CANDIDATE, "andidate state", "entering [cC]~(?: in term <term>)?", term="term"),
    Rule(Kind.WON, "lection won", term="term"),
    Rule(Kind.LEADER, "eader state", "entering [lL]~"),
    Rule(
        Kind.TIMEOUT,
        "heartbeat timeout reached, starting election",
        peer="last-leader-id last-leader-addr last-leader",
    ),
    Rule(Kind.TIMEOUT, "Heartbeat timeout ", '~(?:from "(?P<peer>[^"]*)" )?reached, starting'),
    Rule(Kind.NON_VOTER, "stable configuration"),
    Rule(Kind.RETRY, "Election timeout reached, restarting election"),
    Rule(Kind.LEADERLESS, "No cluster leader", '(?:: |error="?)~'),
    Rule(Kind.LEADERLESS, "local node not active but active cluster node not found"),
    Rule(Kind.PRE_VOTE, "pre-vote successful, starting election"),
    Rule(
        Kind.ASKED,
        "vote request ",
        "ejecting (?:pre-)?~(?:from (?P<peer>[^ ]+))?",
        peer="from candidate",
        detail="leader-id leader",
    ),
    Rule(Kind.SPLIT, "uplicate requestVote for same term", term="term"),
    Rule(Kind.NO_QUORUM, "ailed to contact", "~ quorum"),
    Rule(
        Kind.SILENCE,
        "ailed to contact",
        "~(?! quorum)(?: (?P<peer>[^ ]+) in <span>)?",
        peer="server-id",
        span="time",
    ),
    Rule(
        Kind.HIGHER,
        "has newer term, stopping replication",
        r"(?:peer (?P<peer>\{[^{}]*\}|[^ ]+) )?~",
        peer="peer",
    ),
    Rule(Kind.LINK, "ailed to heartbeat to", "~" + _PEER_AND_ERROR, peer="peer", detail="error"),
    Rule(
        Kind.LINK, "ppendEntries to", "ailed to .~" + _PEER_AND_ERROR, peer="peer", detail="error"
    ),
    Rule(
        Kind.LINK,
        "equestVote RPC",
        "ailed to make .~(?: to)?" + _PEER_AND_ERROR,
        peer="target",
        detail="error",
        term="term",
    ),
    Rule(Kind.REACHED, "pipelining replication", _TO_PEER, peer="peer"),
    Rule(Kind.ABORTS, "aborting pipeline replication", _TO_PEER, peer="peer"),
    Rule(Kind.REPLICATES, "added peer, starting replication", peer="peer"),
    Rule(Kind.BEHIND, "failed to get previous log"),
    Rule(Kind.BACKS_UP, "appendEntries rejected, sending older logs", peer="peer"),
    Rule(Kind.DEPOSED, "leadership ", r"cluster ~lost|~lost, stopping active"),
    Rule(Kind.ACQUIRES, "leadership ", "cluster ~acquired"),
    Rule(Kind.DISK_ERROR, "ailed to commit logs"),
    Rule(Kind.REMOVED, "emoved ourself, "),
    Rule(Kind.START, "nitial configuration", r"~(?:$|: index| \(index)"),
    Rule(Kind.CONFIG, "updating configuration"),
    Rule(Kind.LEASE, "creating Raft", detail="config"),
    Rule(Kind.STOP, "Caught", r"~(?:: signal=| signal: )(?:terminated|interrupt)"),
    Rule(Kind.STOP, "hutting down", r"racefully s~|s~ server$|(?:^|(?:agent|raft): )[sS]~$"),
    Rule(Kind.STOP, "eceived signal", r'~[ :"\\]+(?i:terminated|interrupt|SIGTERM|SIGINT)'),
    Rule(Kind.STOP, "stepping down as Leader before shutdown"),
    Rule(Kind.STOP, "server starting leave"),
    Rule(Kind.STOP, "marked as sealed"),
    Rule(Kind.SERVER, "dding LAN server", "~(?: (?P<detail>.*))?", detail="server"),
    Rule(Kind.SERVER, "adding server", "~(?: (?P<detail>.*))?", detail="server name", peer="addr"),
    Rule(Kind.FOLLOWS, "New leader elected", "~(?:$|: payload|: (?P<peer>[^ ]+))", peer="payload"),
    *_systemd_rules("consul|nomad|vault"),
)

ZOOKEEPER = Format(
    "ZooKeeper",
    ["[myid", "QuorumPeer", "org.apache.zookeeper.server", "FastLeaderElection", "o.a.z.s."],
    r"(?:myid[:=]|[mM]y id = +|SyncThread:)([0-9]{1,16})",
    r"(?:epoch to |leader 0x)(\d{1,8}\b|\w+(?=\w{8}))",
    Rule(Kind.CANDIDATE, " LOOKING", r"(?<! to)~(?:$| \(org)"),
    Rule(Kind.CANDIDATE, "Peer state changed: ", "~looking"),
    Rule(Kind.LEADER, "Peer state changed: ", "~leading - broadcast"),
    Rule(Kind.ASKS, "New election. My id"),
    Rule(Kind.LEADERLESS, "Notification time out"),
    Rule(Kind.ASKED, "Notification: ", r"~(?=.*?n\.sid:<peer>)(?P<detail>.*)"),
    Rule(Kind.ASKED, "Notification: ", r"~(?=.*? <peer> \(n\.sid)(?P<detail>.*)"),
    Rule(Kind.FOLLOWER, "ING - LEADER ELECTION TOOK", "FOLLOW~"),
    Rule(Kind.CHOSEN, "ING - LEADER ELECTION TOOK", "LEAD~"),
    Rule(Kind.ACQUIRES, " LEADING", r"(?<! to)~(?:$| \(org)"),
    Rule(Kind.JOINS, " FOLLOWING", r"(?<! to)~(?:$| \(org)"),
    Rule(Kind.OBSERVER, " OBSERVING", r"~(?:$| \(org)"),
    Rule(Kind.WON, "Have quorum of supporters", "last processed zxid: 0x<zxid>"),
    Rule(Kind.CONNECTED, "connected to leader, using address: ", "~<detail>"),
    Rule(Kind.FOLLOWS, "Getting a ", "~(?:diff|snapshot) from"),
    Rule(Kind.FOLLOWS, "Truncating log to get in sync with the leader"),
    Rule(Kind.EPOCH, "Set the current epoch to ", "~<term>"),
    Rule(Kind.FOLLOWS, "Set the current epoch to ", "~<term>"),
    Rule(Kind.REACHED, "Follower sid: ", "~<peer> "),
    Rule(Kind.TIMEOUT, "Exception when following the leader"),
    Rule(Kind.RESIGNS, "Shutdown called", "~(?P<detail>.*)"),
    Rule(Kind.LINK, "Connection broken for id ", "~<peer>"),
    Rule(Kind.LINK, "Cannot open channel to ", "~<peer>"),
    Rule(Kind.LEARNER, "Unexpected exception ", "~(?:in LearnerHandler|causing shutdown while)"),
    Rule(Kind.SLOW_ACK, "Closing connection to peer due to transaction timeout"),
    Rule(Kind.FSYNC, "fsync-ing the write ahead log", " took <span>"),
    Rule(Kind.PAUSE, "Detected pause in JVM or host machine", r"approximately (?P<span>\d+ ?ms)"),
    Rule(Kind.DIED, "Severe unrecoverable error"),
    Rule(Kind.REMOVED, "this leader is not the designated leader anymore"),
    Rule(Kind.START, "Starting quorum peer"),
    Rule(Kind.LISTENS, "binding to port"),
    Rule(Kind.EXPIRES, "Expiring session"),
    Rule(Kind.TICK, "tickTime ", "~(?:set to )?<term>"),
    Rule(Kind.SYNC_LIMIT, "syncLimit set to ", "~<term>"),
    *_systemd_rules("zookeeper"),
)

FORMATS = (ETCD, HASHICORP, ZOOKEEPER)
