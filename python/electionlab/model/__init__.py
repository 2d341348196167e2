"""The parts of a cluster: links, machines, quorums, and protocols written in Python."""
