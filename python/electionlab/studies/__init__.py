"""Ready-made experiments that measure protocols and failure detectors over many simulations.

`electionlab.compare` runs protocols under the same `FAULTS`, and `comparable` gives them equally
long timeouts. `soak` injects random faults into long runs, `detector_curve` measures failure
detectors, and `fig16` repeats Figure 16 of the Raft paper.
"""

import lazy_loader

from electionlab._util.attributes import public_module

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
public_module(__name__)
