"""Recommends election timeouts for a real cluster by simulating failover time and stability."""
