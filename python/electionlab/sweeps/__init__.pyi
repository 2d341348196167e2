# The public names of this package. lazy_loader reads this file, as editors and type checkers do.

from . import formulas as formulas
from .estimates import Estimate as Estimate
from .estimates import above as above
from .rare_events.splitting import Tail as Tail
from .rare_events.splitting import tail as tail
from .rare_events.spurious import Rate as Rate
from .rare_events.spurious import spurious_elections as spurious_elections
from .result import Sweep as Sweep
from .run import Precision as Precision
from .samplers import grid as grid
from .samplers import zipped as zipped
from .timeout_choice.choice import Setting as Setting
from .timeout_choice.choice import Tradeoff as Tradeoff
from .timeout_choice.run import tradeoff as tradeoff
