"""Judges whether Raft allows a recorded run; see docs/your_own_raft.md.

Three readers (`etcd`, `lab` and `text`) turn a file into the events of `record`. If the record is
complete, `replay` reconstructs every server's state. If it has gaps, `facts` looks for events that
contradict each other. Both ask the engine's Raft, through `model`, what a server may do.
"""
