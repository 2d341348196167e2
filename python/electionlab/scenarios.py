"""Scenarios, which describe a run as text with one directive on each line.

``docs/reference/stepping.md`` lists the directives.
"""

from __future__ import annotations

from electionlab import _core
from electionlab._util.attributes import public_module
from electionlab._util.call_errors import explained

__all__ = ["run"]


@explained
def run(directives: str) -> str:
    """Runs a scenario and returns what its directives print.

    >>> import electionlab as el
    >>> print(el.scenarios.run('''cluster bully nodes=3 initial_leader=3 seed=1
    ... crash 3
    ... run for_ms=1000
    ... leaders'''))
    node 2 acts as leader; all live nodes agree: yes

    Args:
        directives: One directive on each line, of which the first is ``cluster``. To run a file
            that also holds the expected output, use the command ``electionlab run FILE``.

    Raises:
        ValueError: A directive is invalid. The message names its line.
    """
    if not isinstance(directives, str):
        raise ValueError(f"directives={directives!r}: must be text")
    lines = directives.rstrip().splitlines()
    if "----" in lines:
        raise ValueError(
            f"directives: line {lines.index('----') + 1} is '----', but must be a directive; "
            "a file with expected output runs with `electionlab run FILE`"
        )
    with_output = _core.run_scenario("\n".join([*lines, "----", ""]))
    return with_output.partition("\n----\n")[2].strip("\n")


public_module(__name__)
