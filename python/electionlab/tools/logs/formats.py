"""Patterns for the election-related log lines of etcd, hashicorp/raft and ZooKeeper.

The patterns cover both old and new versions of each system.
"""

from __future__ import annotations

from electionlab.tools.logs.events import Format, Rule


def _systemd(units: str) -> list[Rule]:
    """Returns the rules that match systemd's log lines about a service that stops or dies."""
    exited = rf"(?:{units})[\w@.-]{{0,40}}: ~, code="
    return [
        Rule("stop", "Stopping ", rf"\[1\]: ~(?i:.{{0,30}}(?:{units}))"),
        Rule("stop", "Main process exited", exited + r"\w+, status=(?:143|15)\b"),
        Rule("died", "Main process exited", exited + r"\w+, status=(?!143|15\b|0)"),
    ]


_LOG = r"\[logterm[^\]]{0,90}\]"
_VOTE = "(?P<detail>Msg(?:Pre)?Vote)"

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
    Rule("follower", " became follower at term ", "<member>~<term>"),
    Rule("candidate", "candidate at term ", "<member> became (?P<detail>pre-)?~<term>"),
    Rule("won", " became leader at term ", "<member>~<term>"),
    Rule("leader", " became leader at term ", "<member>~<term>"),
    Rule("lost", "raft.node: ", "~<member> (?:lost leader|changed leader from) <peer> "),
    Rule(
        "follows",
        "raft.node: ",
        r"~<member> (?:elected leader|changed leader from \w+ to) <peer> at term <term>",
    ),
    Rule("timeout", " is starting a new election at term ", "<member>~<term>"),
    Rule("asks", " [logterm: ", f"<member> {_LOG} sent {_VOTE} request to <peer> at term <term>"),
    Rule(
        "asked",
        " [logterm: ",
        rf"<member> {_LOG} (?:cast|rejected|ignored) {_VOTE} \w+ <peer> {_LOG} at term <term>",
    ),
    Rule("voted", " [logterm: ", f"<member> {_LOG} cast MsgVote for <peer> {_LOG} at term <term>"),
    Rule(
        "answer",
        "VoteResp ",
        f"<member> received {_VOTE}Resp (?:rejection )?from <peer> at term <term>",
    ),
    Rule(
        "higher",
        "er term from ",
        r"<member> \[term: \d+\] received a <detail> message with high~<peer> \[term: <term>",
    ),
    Rule(
        "heard",
        "er term from ",
        r"<member> \[term: \d+\] ignored a <detail> message with low~<peer>",
    ),
    Rule("no_quorum", " stepped down to follower since quorum is not active", "<member>~"),
    Rule("leaderless", " no leader", "<member>~ at term|/health (?:false|error);~"),
    Rule("transfer", " received MsgTimeoutNow from ", r"<member> \[term <term>\]~<peer>"),
    Rule("handover", " starts to transfer leadership to ", r"<member> \[term <term>\]~<peer>"),
    Rule("start", "newRaft ", r"~<member> \[peers: \[[^\]]*\], term: <term>"),
    Rule("stop", " shutting down", r"received (?:\w+ )?signal[;,]~"),
    Rule("stop", "closing etcd server"),
    Rule("removed", "has been permanently removed from the cluster"),
    Rule("removed", "data-dir used by this member must be removed"),
    Rule(
        "late",
        "failed to send out heartbeat on time",
        r"~(?: \(exceeded the \S+ timeout for <span>)?",
        span="exceeded-duration",
    ),
    Rule(
        "heartbeat",
        "failed to send out heartbeat on time",
        r"~(?: \(exceeded the <span>)?",
        span="heartbeat-interval",
    ),
    Rule("fsync", "slow fdatasync", span="took"),
    Rule("fsync", "sync duration of ", "~<span>"),
    Rule("disk_error", "failed to save Raft hard state and entries"),
    Rule(
        "link",
        " TCP streaming connection with ",
        "lost(?: the)?~(?:peer <peer>)?",
        peer="remote-peer-id",
        detail="error",
    ),
    Rule(
        "reached",
        " TCP streaming connection with ",
        "established(?: a)?~(?:peer <peer>)?",
        peer="remote-peer-id",
    ),
    Rule("link", "peer became inactive", peer="peer-id", detail="error"),
    Rule("link", " on stream M", r"failed to \w+ <peer>~(?P<detail>.*)"),
    Rule("probe", "prober detected unhealthy status", peer="remote-peer-id", detail="error"),
    Rule("probe", "health check for peer ", "~<peer> could not connect: (?P<detail>.*)"),
    Rule("name", "starting an etcd server", detail="name"),
    Rule("urls", "starting an etcd server", detail="initial-cluster"),
    Rule("heartbeat", "starting an etcd server", span="heartbeat-interval"),
    Rule("election", "starting an etcd server", span="election-timeout"),
    Rule("heartbeat", ": heartbeat = ", "~<span>"),
    Rule("election", ": election = ", "~<span>"),
    Rule(
        "name", "published ", r"~(?:local member|\{Name:<detail>)", detail="local-member-attributes"
    ),
    Rule(
        "cluster", "published ", r"~(?:local member|\{.* to cluster <detail>)", detail="cluster-id"
    ),
    Rule(
        "url",
        "added member",
        r"~(?: <peer> <detail>)?",
        peer="added-peer-id",
        detail="added-peer-peer-urls",
    ),
    Rule("voters", " switched to configuration voters=", r"<member>~\((?P<detail>[0-9 ]+)\)"),
    *_systemd("etcd"),
)

_SERVER = r"(?: (?P<peer>\{[^}]*\}|[^ ]+:\d+):(?P<detail>.*))?"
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
    Rule("follower", "ollower state", "entering [fF]~", peer="leader-id leader-address leader"),
    Rule("candidate", "andidate state", "entering [cC]~(?: in term <term>)?", term="term"),
    Rule("won", "lection won", term="term"),
    Rule("leader", "eader state", "entering [lL]~"),
    Rule(
        "timeout",
        "heartbeat timeout reached, starting election",
        peer="last-leader-id last-leader-addr last-leader",
    ),
    Rule("timeout", "Heartbeat timeout ", '~(?:from "(?P<peer>[^"]*)" )?reached, starting'),
    Rule("non_voter", "stable configuration"),
    Rule("retry", "Election timeout reached, restarting election"),
    Rule("leaderless", "No cluster leader", '(?:: |error="?)~'),
    Rule("leaderless", "local node not active but active cluster node not found"),
    Rule("pre_vote", "pre-vote successful, starting election"),
    Rule(
        "asked",
        "vote request ",
        "ejecting (?:pre-)?~(?:from (?P<peer>[^ ]+))?",
        peer="from candidate",
        detail="leader-id leader",
    ),
    Rule("split", "uplicate requestVote for same term", term="term"),
    Rule("no_quorum", "ailed to contact", "~ quorum"),
    Rule(
        "silence",
        "ailed to contact",
        "~(?! quorum)(?: (?P<peer>[^ ]+) in <span>)?",
        peer="server-id",
        span="time",
    ),
    Rule(
        "higher",
        "has newer term, stopping replication",
        r"(?:(?P<peer>\{[^{}]*\}) )?~",
        peer="peer",
    ),
    Rule("link", "ailed to heartbeat to", "~" + _SERVER, peer="peer", detail="error"),
    Rule("link", "ppendEntries to", "ailed to .~" + _SERVER, peer="peer", detail="error"),
    Rule(
        "link",
        "equestVote RPC",
        "ailed to make .~(?: to)?" + _SERVER,
        peer="target",
        detail="error",
        term="term",
    ),
    Rule("reached", "pipelining replication", _TO_PEER, peer="peer"),
    Rule("aborts", "aborting pipeline replication", _TO_PEER, peer="peer"),
    Rule("replicates", "added peer, starting replication", peer="peer"),
    Rule("behind", "failed to get previous log"),
    Rule("backs_up", "appendEntries rejected, sending older logs", peer="peer"),
    Rule("deposed", "leadership ", r"cluster ~lost|~lost, stopping active"),
    Rule("acquires", "leadership ", "cluster ~acquired"),
    Rule("disk_error", "ailed to commit logs"),
    Rule("removed", "emoved ourself, "),
    Rule("start", "nitial configuration", r"~(?:$|: index| \(index)"),
    Rule("config", "updating configuration"),
    Rule("lease", "creating Raft", detail="config"),
    Rule("stop", "Caught", r"~(?:: signal=| signal: )(?:terminated|interrupt)"),
    Rule("stop", "hutting down", r"racefully s~|s~ server$|(?:^|(?:agent|raft): )[sS]~$"),
    Rule("stop", "eceived signal", r'~[ :"\\]+(?i:terminated|interrupt|SIGTERM|SIGINT)'),
    Rule("stop", "stepping down as Leader before shutdown"),
    Rule("stop", "server starting leave"),
    Rule("stop", "marked as sealed"),
    Rule("server", "dding LAN server", "~(?: (?P<detail>.*))?", detail="server"),
    Rule("server", "adding server", "~(?: (?P<detail>.*))?", detail="server name", peer="addr"),
    Rule("follows", "New leader elected", "~(?:$|: payload|: (?P<peer>[^ ]+))", peer="payload"),
    *_systemd("consul|nomad|vault"),
)

ZOOKEEPER = Format(
    "ZooKeeper",
    ["[myid", "QuorumPeer", "org.apache.zookeeper.server", "FastLeaderElection", "o.a.z.s."],
    r"(?:myid[:=]|[mM]y id = +|SyncThread:)([0-9]{1,16})",
    r"(?:epoch to |leader 0x)(\d{1,8}\b|\w+(?=\w{8}))",
    Rule("candidate", " LOOKING", r"(?<! to)~(?:$| \(org)"),
    Rule("candidate", "Peer state changed: ", "~looking"),
    Rule("leader", "Peer state changed: ", "~leading - broadcast"),
    Rule("asks", "New election. My id"),
    Rule("leaderless", "Notification time out"),
    Rule("asked", "Notification: ", r"~(?=.*?n\.sid:<peer>)(?P<detail>.*)"),
    Rule("asked", "Notification: ", r"~(?=.*? <peer> \(n\.sid)(?P<detail>.*)"),
    Rule("follower", "ING - LEADER ELECTION TOOK", "FOLLOW~"),
    Rule("chosen", "ING - LEADER ELECTION TOOK", "LEAD~"),
    Rule("acquires", " LEADING", r"(?<! to)~(?:$| \(org)"),
    Rule("joins", " FOLLOWING", r"(?<! to)~(?:$| \(org)"),
    Rule("observer", " OBSERVING", r"~(?:$| \(org)"),
    Rule("won", "Have quorum of supporters", "last processed zxid: 0x<zxid>"),
    Rule("connected", "connected to leader, using address: ", "~<detail>"),
    Rule("follows", "Getting a ", "~(?:diff|snapshot) from"),
    Rule("follows", "Truncating log to get in sync with the leader"),
    Rule("epoch", "Set the current epoch to ", "~<term>"),
    Rule("follows", "Set the current epoch to ", "~<term>"),
    Rule("reached", "Follower sid: ", "~<peer> "),
    Rule("timeout", "Exception when following the leader"),
    Rule("resigns", "Shutdown called", "~(?P<detail>.*)"),
    Rule("link", "Connection broken for id ", "~<peer>"),
    Rule("link", "Cannot open channel to ", "~<peer>"),
    Rule("learner", "Unexpected exception ", "~(?:in LearnerHandler|causing shutdown while)"),
    Rule("slow_ack", "Closing connection to peer due to transaction timeout"),
    Rule("fsync", "fsync-ing the write ahead log", " took <span>"),
    Rule("pause", "Detected pause in JVM or host machine", r"approximately (?P<span>\d+ ?ms)"),
    Rule("died", "Severe unrecoverable error"),
    Rule("removed", "this leader is not the designated leader anymore"),
    Rule("start", "Starting quorum peer"),
    Rule("listens", "binding to port"),
    Rule("expires", "Expiring session"),
    Rule("tick", "tickTime ", "~(?:set to )?<term>"),
    Rule("sync_limit", "syncLimit set to ", "~<term>"),
    *_systemd("zookeeper"),
)

FORMATS = (ETCD, HASHICORP, ZOOKEEPER)
