"""Leader election recipes for real etcd and ZooKeeper servers."""
