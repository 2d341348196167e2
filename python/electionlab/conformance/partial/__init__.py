"""Checks a Raft run whose record lacks events, by searching for a valid run that fits it."""
