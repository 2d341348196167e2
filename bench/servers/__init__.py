"""Starts real etcd, ZooKeeper and hashicorp/raft servers, for tests and measurements.

docs/validation/calibration.md shows how to use them.
"""
