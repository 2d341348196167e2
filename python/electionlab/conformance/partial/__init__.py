"""Judges a record with gaps by searching for a run that explains it."""
