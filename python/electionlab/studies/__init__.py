"""Ready-made studies that take many runs.

`electionlab.compare` puts protocols under the same `FAULTS`, with the settings of `comparable`, and
`requirements` tests what a protocol guarantees under them. `soak` injects random faults into long
runs, `detector_curve` measures failure detectors, and `fig16` repeats Figure 16 of the Raft paper.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
