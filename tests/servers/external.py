"""Starts single servers with settings that bench/servers does not offer, such as TLS."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import NamedTuple

from bench.servers.harness import discovery
from bench.servers.harness.processes import Processes

PASSWORD = "correct-horse"


class Certificate(NamedTuple):
    """The files of a self-signed certificate, which serves as the CA's, server's and client's."""

    file: str
    key: str


def make_certificate(folder: Path, name: str = "own", subject: str = "") -> Certificate:
    """Creates a self-signed certificate for 127.0.0.1, and its key.

    By default it has no common name, which etcd's gateway refuses if authentication is enabled.
    """
    certificate = Certificate(str(folder / f"{name}.pem"), str(folder / f"{name}.key"))
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "2",
            "-subj",
            subject or f"/O=electionlab {name}",
            "-keyout",
            certificate.key,
            "-out",
            certificate.file,
            "-addext",
            "subjectAltName=IP:127.0.0.1",
            "-addext",
            "extendedKeyUsage=serverAuth,clientAuth",
        ],
        check=True,
        capture_output=True,
    )
    return certificate


def start_etcd(processes: Processes, certificate: Certificate | None = None, *options: str) -> str:
    """Starts an etcd of one member, and returns its URL without waiting for it.

    With a certificate, it speaks TLS and demands that certificate from its clients.
    """
    client, peer = processes.reserve_ports(2)
    name, peer_url = f"etcd-{client}", f"http://127.0.0.1:{peer}"
    url = f"{'https' if certificate else 'http'}://127.0.0.1:{client}"
    if certificate:
        options = (
            "--cert-file",
            certificate.file,
            "--key-file",
            certificate.key,
            "--client-cert-auth",
            "--trusted-ca-file",
            certificate.file,
            *options,
        )
    processes.start(
        name,
        [
            discovery.etcd().program,
            "--name",
            name,
            "--data-dir",
            str(processes.folder / name),
            "--listen-client-urls",
            url,
            "--advertise-client-urls",
            url,
            "--listen-peer-urls",
            peer_url,
            "--initial-advertise-peer-urls",
            peer_url,
            "--initial-cluster",
            f"{name}={peer_url}",
            "--heartbeat-interval",
            "20",
            "--election-timeout",
            "200",
            "--bcrypt-cost",
            "4",
            *options,
        ],
    )
    return url


ZOOKEEPER_SETTINGS = """\
tickTime=500
maxSessionTimeout=60000
maxClientCnxns=0
dataDir={folder}/data
clientPort={plain}
clientPortAddress=127.0.0.1
secureClientPort={secure}
secureClientPortAddress=127.0.0.1
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location={folder}/both.pem
ssl.keyStore.type=PEM
ssl.trustStore.location={certificate}
ssl.trustStore.type=PEM
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
admin.enableServer=false
4lw.commands.whitelist=srvr
forceSync=no
"""


def start_zookeeper(processes: Processes, certificate: Certificate) -> tuple[str, str]:
    """Starts a single ZooKeeper, and returns its plain and its TLS endpoint without waiting for it.

    It grants sessions of 1 to 60 s. Through SASL, it knows the user "service" with `PASSWORD`.
    """
    server = discovery.zookeeper()
    plain, secure = processes.reserve_ports(2)
    folder = processes.folder / f"zookeeper-{plain}"
    folder.mkdir()
    (folder / "both.pem").write_text("".join(Path(file).read_text() for file in certificate))
    (folder / "jaas.conf").write_text(
        "Server { org.apache.zookeeper.server.auth.DigestLoginModule required "
        f'user_service="{PASSWORD}"; }};'
    )
    (folder / "zoo.cfg").write_text(
        ZOOKEEPER_SETTINGS.format(
            folder=folder, plain=plain, secure=secure, certificate=certificate.file
        )
    )
    processes.start(
        folder.name,
        [
            server.java,
            "-Xmx128m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            f"-Djava.security.auth.login.config={folder}/jaas.conf",
            "-Dzookeeper.fips-mode=false",  # which would forbid SASL's DIGEST-MD5
            "-cp",
            server.classpath,
            "org.apache.zookeeper.server.ZooKeeperServerMain",
            str(folder / "zoo.cfg"),
        ],
    )
    return f"127.0.0.1:{plain}", f"tls://127.0.0.1:{secure}"
