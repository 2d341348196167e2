"""Runs a Raft that is a program of its own, in any language, and tests it in virtual time."""

from pathlib import Path

#: A Python file with a Raft that only elects, and that has a deliberate bug.
EXAMPLE = Path(__file__).with_name("example.py")
