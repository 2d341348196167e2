"""Estimators of events that are too rare for the plain trials of a sweep.

`splitting` estimates the probability of a very long failover (`tail`). `spurious` estimates how
often a healthy leader is replaced (`spurious_elections`), from the parts in the other modules.
"""
