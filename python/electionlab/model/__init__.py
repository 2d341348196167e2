"""What a cluster is built from: links, machines, quorums, and protocols written in Python."""
