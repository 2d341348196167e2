"""Checks a recorded Raft run that has no missing events, by replaying it event by event."""
