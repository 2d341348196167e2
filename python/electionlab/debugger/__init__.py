"""The debugger, in which you step through a run, inject faults and go back in time.

`electionlab.Cluster.debug` shows a Jupyter widget that drives the cluster itself.
`electionlab.Trace.to_html` saves the same debugger as an HTML file. That file includes the engine,
so it needs no Python.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
