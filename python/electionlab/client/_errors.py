"""The client's errors."""

NEEDS_KAZOO = "ZooKeeperElection needs kazoo: pip install kazoo"


class ElectionError(Exception):
    """The base class of the client's errors."""


class UnavailableError(ElectionError, ConnectionError):
    """No server answered in time. A write may still have taken effect."""


class RefusedError(ElectionError):
    """A password, a certificate or a request was refused."""


class NotLeaderError(ElectionError):
    """The leadership has ended, or the contender resigned before it was elected."""


class ClosedError(ElectionError):
    """The election object has been closed."""


class HandshakeError(UnavailableError):
    """A server was reached, but the TLS handshake or the login failed.

    At the first connection, the caller gets a `RefusedError`. Later the client retries, because the
    same settings have worked before.
    """


class KeyGoneError(ElectionError):
    """The contender's key has been deleted, or its lease or session has ended."""
