"""Uses each main feature once, and writes files into the current folder.

test_system.py and `dev/test.sh pyodide` run it without Matplotlib, pandas, SciPy and typer.
"""

from pathlib import Path

import electionlab as el

cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
cluster.step()
cluster.undo()
cluster.partition([1, 2], [3, 4, 5])
cluster.run(until=1000)
assert cluster._repr_html_() is None  # so a notebook shows the plain text

cluster.trace.to_html("run.html")
assert "<script" in Path("run.html").read_text(encoding="utf-8")
assert cluster.debug().cluster.leader == cluster.leader

cluster.trace.save("ann.jsonl")
assert el.Trace.load("ann.jsonl").hash == cluster.trace.hash
(grade,) = el.classroom.grade("ann.jsonl", "two_leaders")
assert grade.passed, grade

first = el.sweep(el.Raft(3), trials=20, save="journal")
more = el.sweep(el.Raft(3), trials=40, save="journal", resume=True)
assert (more["agreed_ms"][:20] == first["agreed_ms"]).all()
assert more.estimate("agreed_ms", "median").value > 0
assert "median agreed_ms" in str(more)

checked = el.check(el.Bully(3), faults=el.checker.Budget(losses=2), progress=False)
assert checked.counterexample.notes()
assert str(checked.counterexample)
assert str(checked)

assert str(el.advise("etcd", settings=[{}], trials=400, fsync_ms=el.delays.lognormal(8, 1)))
