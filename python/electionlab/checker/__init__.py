"""The model checker, which tries every order of events.

`electionlab.check` looks for a violation of an invariant. `check_eventually` looks for a run that
never reaches a goal. `Bounds` limits the search, `Budget` limits the faults, and `Timing` adds a
model of time. `shrink` shortens a failing run. `matrix` checks many protocols under many faults.
"""

import lazy_loader

from electionlab._util.attributes import public_module

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
public_module(__name__)
