"""Explains the leader changes of a real cluster from its logs.

The module `members` sorts the lines by author, `terms` finds the leaders, `clocks` aligns the logs'
times, and `causes` finds the cause of each leader change. `run` performs these steps.
"""
