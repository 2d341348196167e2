"""Judges a complete record by replaying it event by event."""
