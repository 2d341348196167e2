"""Explains the leader changes of a real cluster from its logs.

The module `run` calls the other modules. `members` finds out which member wrote each log line,
`terms` finds the leader of each term, `clocks` corrects for clock offsets, and `causes` finds the
cause of each leader change.
"""
