"""Keeps a forked child away from the connections of its parent."""

from __future__ import annotations

import contextlib
import os
import socket
import time
import weakref

from ._errors import ElectionError

_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def close_at_fork(link: socket.socket) -> socket.socket:
    """Returns the socket, whose connection a forked child will neither use nor keep open."""
    _sockets.add(link)
    return link


def _drop_connections() -> None:
    while _sockets:
        # The descriptor is replaced, because `close` leaves it open while a reply is being read.
        with contextlib.suppress(KeyError, OSError):
            if (descriptor := _sockets.pop().fileno()) >= 0:
                with socket.socket() as unconnected:
                    os.dup2(unconnected.fileno(), descriptor, inheritable=False)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_drop_connections)


def check_process(pid: int) -> None:
    """Raises ElectionError in a forked child of the process ``pid``."""
    if os.getpid() != pid:
        raise ElectionError(f"this call began in process {pid}, and cannot go on after a fork")


def stay_in(pid: int) -> None:
    """Stops a background thread forever if it finds itself in a forked child of ``pid``.

    Only gevent's threads survive a fork. An exception would run their cleanup, which would delete
    the parent's key.
    """
    while os.getpid() != pid:
        time.sleep(3600)
