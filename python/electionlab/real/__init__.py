"""Runs real etcd, ZooKeeper and hashicorp/raft servers, and compares them with the simulation.

Importing this package starts nothing. It looks for the servers when you create a cluster.
"""

from electionlab.cluster.observed import ObservedTrace
from electionlab.real.calibration import Calibration, Formula, Measured
from electionlab.real.calibrations import calibrate
from electionlab.real.children import ServerError
from electionlab.real.contest import Contest, Storage, Write
from electionlab.real.ensemble import RealCluster
from electionlab.real.etcd import EtcdCluster
from electionlab.real.hashicorp import HashicorpCluster
from electionlab.real.install import NotInstalledError
from electionlab.real.sights import RealLeader
from electionlab.real.zookeeper import ZooKeeperEnsemble

__all__ = [
    "Calibration",
    "Contest",
    "EtcdCluster",
    "Formula",
    "HashicorpCluster",
    "Measured",
    "NotInstalledError",
    "ObservedTrace",
    "RealCluster",
    "RealLeader",
    "ServerError",
    "Storage",
    "Write",
    "ZooKeeperEnsemble",
    "calibrate",
]
