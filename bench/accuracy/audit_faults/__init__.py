"""Breaks real clusters on purpose, and compares what `audit` says with what really happened."""
