"""Readers for the formats in which implementations of Raft record their events."""
