# The public names of this package. lazy_loader reads this file, as editors and type checkers do.

from . import fig16 as fig16
from .comparison.faults import FAULTS as FAULTS
from .comparison.run import Comparison as Comparison
from .comparison.settings import comparable as comparable
from .detectors import detector_curve as detector_curve
from .detectors import plot_detector_curve as plot_detector_curve
from .soak_testing.run import Soak as Soak
from .soak_testing.run import soak as soak
