"""Parameter sweeps, which repeat an experiment with many settings and summarise the results.

`electionlab.sweep` runs many trials at each point (one combination of parameter values) and returns
a `Sweep`. `grid` and `zipped` choose the points, and `Precision` chooses the
number of trials. The module `formulas` has closed-form results to compare with, and
`electionlab.experiments` says what happens in a trial.
"""

import lazy_loader

from electionlab._util.attributes import public_module

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
public_module(__name__)
