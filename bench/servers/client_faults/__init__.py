"""Runs competing election clients on real servers, injects faults, and judges the history."""
