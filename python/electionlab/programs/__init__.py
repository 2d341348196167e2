"""Runs a Raft that is a program of its own, in any language, and tests it in virtual time."""
