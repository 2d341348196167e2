"""Material for a course: case studies, narrated runs, and homework with its grading.

`cases` and `tasks` hold the case studies and the homework by name. `grade` judges the files that
students submit, and the module `stories` has short runs with captions. `write_course` writes
the pages and the notebooks, and `sliders` repeats an experiment in a notebook. The exercises are in
`electionlab.exercises`.
"""

import lazy_loader

from electionlab._util.attributes import public_module

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
public_module(__name__)
