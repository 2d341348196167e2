# The public names of this package. lazy_loader reads this file, as editors and type checkers do.

from .calibration.result import Calibration as Calibration
from .calibration.result import Formula as Formula
from .calibration.result import Measured as Measured
from .calibration.run import calibrate as calibrate
from .cluster import RealCluster as RealCluster
from .contest import Contest as Contest
from .contest import Storage as Storage
from .contest import Write as Write
from .etcd import EtcdCluster as EtcdCluster
from .harness.install import NotInstalledError as NotInstalledError
from .harness.processes import ServerError as ServerError
from .hashicorp import HashicorpCluster as HashicorpCluster
from .zookeeper import ZooKeeperEnsemble as ZooKeeperEnsemble
