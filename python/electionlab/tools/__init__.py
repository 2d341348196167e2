"""The engineers' tools, with one package for each command. The lab imports none of them.

- `advise`: what another timeout would cost in a real cluster
- `test_raft`: tries to break a program that implements Raft

Call them as ``el.advise`` and ``el.test_raft``.
"""
