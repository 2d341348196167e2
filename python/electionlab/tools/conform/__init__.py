"""Checks whether a recorded run obeys Raft's rules; see docs/guides/judging_a_record.md.

The readers `etcd`, `native` and `text` turn a file into a `Record`, which is a list of events. If
the record is complete, the module `replay` reconstructs every server's state. If events are
missing, the module `search` looks for a valid Raft run that fits the recorded events. Both modules
use `spec`, which says what a server may do.
"""

from pathlib import Path

#: An example trace of etcd's raft library with a deliberate bug, in which a restarted server
#: forgets its vote.
EXAMPLE = Path(__file__).with_name("forgotten_vote.ndjson.gz")
