"""The engineers' tools, with one package for each command. The lab imports none of them.

- `audit`: why a real cluster changed its leader, from its logs
- `advise`: what another timeout would cost in a real cluster
- `test_raft`: tries to break a program that implements Raft
- `conform`: whether Raft's rules allow a complete trace
- `logs`: the parsers for the logs of real servers, which `audit` uses

Call them as ``el.audit``, ``el.advise``, ``el.test_raft`` and ``el.conform``.
"""
