"""Injects faults into real clusters, and compares the audit of their logs with the truth."""
