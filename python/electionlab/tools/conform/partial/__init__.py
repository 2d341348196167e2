"""Checks an incomplete record of a Raft run. It searches for a valid run that fits the record."""
