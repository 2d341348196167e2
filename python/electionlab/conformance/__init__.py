"""Judges whether Raft allows a recorded run; see docs/guides/your_own_raft.md.

Three readers (`etcd`, `native` and `text`) turn a file into the events of `record`. If the record
is complete, `replay` reconstructs every server's state. If it has gaps, `search` looks for a run
that explains it. Both use `spec` to ask the engine's Raft what a server may do.
"""

from pathlib import Path

#: An example trace of etcd's raft library with a deliberate bug, in which a restarted server
#: forgets its vote.
EXAMPLE = Path(__file__).with_name("forgotten_vote.ndjson.gz")
