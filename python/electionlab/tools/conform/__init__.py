"""Checks whether a complete trace obeys Raft's rules; see docs/guides/judging_a_record.md.

The readers `etcd` and `native` turn a file into a `Record`, which is a list of events, and notice
its gaps. The module `replay` reconstructs every server's state, and asks `spec` what a server may
do in that state.
"""

from pathlib import Path

#: An example trace of etcd's raft library with a deliberate bug, in which a restarted server
#: forgets its vote.
EXAMPLE = Path(__file__).with_name("forgotten_vote.ndjson.gz")
