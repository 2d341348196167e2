# The public names of this package. lazy_loader reads this file, as editors and type checkers do.

from . import formulas as formulas
from .choice import Setting as Setting
from .choice import Tradeoff as Tradeoff
from .estimates import Estimate as Estimate
from .estimates import above as above
from .result import Sweep as Sweep
from .run import Precision as Precision
from .samplers import grid as grid
from .samplers import zipped as zipped
from .splitting import Tail as Tail
from .splitting import tail as tail
from .spurious import Rate as Rate
from .spurious import spurious_elections as spurious_elections
from .tradeoff_run import tradeoff as tradeoff
