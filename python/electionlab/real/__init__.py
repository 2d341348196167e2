"""Runs real etcd, ZooKeeper and hashicorp/raft servers, and compares them with the simulation.

Importing this package starts nothing. It looks for the servers when you create a cluster.
"""

from electionlab.logs.roles import RealLeader
from electionlab.real.calibration.result import Calibration, Formula, Measured
from electionlab.real.calibration.run import calibrate
from electionlab.real.cluster import RealCluster
from electionlab.real.contest import Contest, Storage, Write
from electionlab.real.etcd import EtcdCluster
from electionlab.real.harness.install import NotInstalledError
from electionlab.real.harness.processes import ServerError
from electionlab.real.hashicorp import HashicorpCluster
from electionlab.real.zookeeper import ZooKeeperEnsemble
from electionlab.traces.observed import ObservedTrace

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
