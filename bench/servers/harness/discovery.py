"""Finds the installed servers and their versions, or explains how to install them."""

from __future__ import annotations

import dataclasses
import functools
import importlib.util
import os
import platform
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from bench.servers.harness.install import zookeeper_folder
from electionlab._util import system
from electionlab.tools.test_raft.golang import NotInstalledError


@dataclasses.dataclass(frozen=True)
class Etcd:
    """The path and version of an installed etcd executable.

    Attributes:
        program: Its path.
        version: Such as "3.5.1".
    """

    program: str
    version: str


@dataclasses.dataclass(frozen=True)
class ZooKeeper:
    """The paths and versions of an installed ZooKeeper server and of the Java that runs it.

    Attributes:
        java: Path of the Java program.
        classpath: The jars.
        version: Such as "3.9.5".
        java_version: Such as "17.0.15".
    """

    java: str
    classpath: str
    version: str
    java_version: str


def require_linux() -> None:
    """Checks that this system can start and control real servers and their clients.

    Raises:
        NotInstalledError: This system is not Linux.
    """
    if not system.LINUX:
        raise NotInstalledError(
            "real servers can be started only on Linux, so use WSL or a Linux container, or read "
            "the recorded results in bench/accuracy/data"
        )


def _output(*argv: str) -> str:
    try:
        done = subprocess.run(
            argv, capture_output=True, text=True, timeout=60, check=False, stdin=subprocess.DEVNULL
        )
    except OSError as error:
        raise NotInstalledError(f"{argv[0]} cannot be started: {error}") from None
    return done.stdout + done.stderr


def etcd(program: str | None = None) -> Etcd:
    """Finds the etcd executable, and reads its version.

    Args:
        program: Its path. By default, tries $ELECTIONLAB_ETCD, and then the PATH.

    Raises:
        NotInstalledError: etcd was not found.
    """
    require_linux()
    found = program or os.environ.get("ELECTIONLAB_ETCD") or shutil.which("etcd")
    if not found:
        raise NotInstalledError(
            "etcd is not on the PATH. Install it with `apt-get install etcd-server` (Debian) or "
            "`conda install -c conda-forge etcd`, or set $ELECTIONLAB_ETCD to the program"
        )
    return Etcd(found, _etcd_version(found))


@functools.cache
def _etcd_version(program: str) -> str:
    match = re.search(r"etcd Version: (\S+)", _output(program, "--version"))
    if match is None:
        raise NotInstalledError(f"{program} does not report an etcd version")
    return match[1]


def zookeeper(folder: str | None = None) -> ZooKeeper:
    """Finds ZooKeeper's jars and Java, and reads their versions.

    Args:
        folder: The folder of its jars. By default, tries $ELECTIONLAB_ZOOKEEPER, then the folder
            that ``python -m bench.servers.harness.install zookeeper`` uses, then the
            installation whose zkServer.sh is on the PATH.

    Raises:
        NotInstalledError: ZooKeeper or Java was not found.
    """
    require_linux()
    java = shutil.which("java")
    if java is None:
        raise NotInstalledError(
            "ZooKeeper needs Java 11 or newer, which is not installed: apt-get install "
            "default-jre-headless"
        )
    script = shutil.which("zkServer.sh")
    places = [folder or os.environ.get("ELECTIONLAB_ZOOKEEPER"), zookeeper_folder()]
    if script is not None:
        places.append(Path(script).resolve().parents[1] / "lib")
    for place in places:
        jars = sorted(Path(place).glob("zookeeper-[0-9]*.jar")) if place else []
        if jars:
            version = re.fullmatch(r"zookeeper-(.+)\.jar", jars[-1].name)
            assert version is not None
            return ZooKeeper(java, f"{jars[-1].parent}/*", version[1], _java_version(java))
    raise NotInstalledError(
        "ZooKeeper is not installed. `python -m bench.servers.harness.install zookeeper` "
        "downloads it with Ivy (apt-get install ivy) or Maven. Or set $ELECTIONLAB_ZOOKEEPER to "
        "the folder of its jars"
    )


@functools.cache
def _java_version(java: str) -> str:
    match = re.search(r'version "([^"]+)"', _output(java, "-version"))
    return match[1] if match else "unknown"


def machine() -> str:
    """Describes this machine's operating system and processors, for traces and measurements."""
    return f"{platform.system()} {platform.machine()}, {system.usable_threads()} processors"


def check_endpoints(endpoints: Sequence[str]) -> None:
    """Checks that ``endpoints`` is a list of addresses.

    Raises:
        ValueError: ``endpoints`` is a string, is empty, or has an entry that is not "host:port".
    """
    if isinstance(endpoints, str) or not endpoints:
        raise ValueError(f"endpoints={endpoints!r}: must be a list of 'host:port', not empty")
    for endpoint in endpoints:
        if "@" in str(endpoint):
            raise ValueError(
                "endpoints=...: must hold no credentials; they come from files and the environment"
            )
        port = str(endpoint).rpartition(":")[2]
        if not port.isdigit() or not 0 < int(port) < 65536:
            raise ValueError(
                f"endpoints={list(endpoints)!r}: each must be 'host:port', 'https://host:port' "
                "(etcd) or 'tls://host:port' (ZooKeeper)"
            )


def require_kazoo() -> None:
    """Checks that ZooKeeper's client library is installed.

    Raises:
        NotInstalledError: kazoo is missing.
    """
    if importlib.util.find_spec("kazoo") is None:
        raise NotInstalledError("kazoo is not installed: pip install kazoo")
