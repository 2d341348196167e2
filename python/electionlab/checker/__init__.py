"""The model checker, which tries every order of events.

`electionlab.check` looks for a violation of an invariant, and `check_eventually` for a run that
never reaches a goal. `Bounds`, `Budget` and `Timing` limit the states, the faults and the clocks.
`shrink` shortens a failing run, `state_graph` returns all states of a small cluster, and `matrix`
checks many protocols under many faults.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
