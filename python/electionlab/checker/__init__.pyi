# The public names of this package. lazy_loader reads this file, as editors and type checkers do.

from .fault_matrix import Matrix as Matrix
from .fault_matrix import matrix as matrix
from .search import Bounds as Bounds
from .search import Budget as Budget
from .search import CheckedNode as CheckedNode
from .search import CheckedState as CheckedState
from .search import CheckError as CheckError
from .search import CheckResult as CheckResult
from .search import EventualResult as EventualResult
from .search import Run as Run
from .search import Timing as Timing
from .search import check_eventually as check_eventually
from .shrinking import ShrunkRun as ShrunkRun
from .shrinking import shrink as shrink
