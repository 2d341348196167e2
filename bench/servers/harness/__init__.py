"""Finds, starts and stops server processes, and injects network and disk faults."""
