"""Explains the leader changes of a real cluster from its logs.

`members` sorts the lines by author, `terms` finds the leaders, `clocks` aligns the logs, and
`causes` finds the cause of each `incident`. `run` performs these steps.
"""
