"""Checks a recorded Raft run with missing events, by searching for a valid run that fits it."""
