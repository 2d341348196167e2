"""Compares protocols under the same faults."""
