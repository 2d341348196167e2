"""The engineers' tools, which the lab does not import. `test_raft` tries to break a Raft."""
