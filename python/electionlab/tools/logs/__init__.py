"""Reads the logs of etcd, hashicorp/raft and ZooKeeper, and turns their lines into events."""
