"""The engineers' tools, with one package for each command. The lab imports none of them.

- `advise`: what another timeout would cost in a real cluster
- `test_raft`: tries to break a program that implements Raft
- `conform`: whether Raft's rules allow a complete trace

Call them as ``el.advise``, ``el.test_raft`` and ``el.conform``.
"""
