"""Compares the failover times of real servers with their simulation."""
