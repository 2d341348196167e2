"""Starts the proxy, and tells it which links to cut."""

from __future__ import annotations

import json
import socket
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from bench.servers.harness.log_files import log_tail
from bench.servers.harness.processes import Processes, ServerError

_PROXY = Path(__file__).with_name("proxy.py")
Direction = tuple[int, int]


class ProxiedLinks:
    """Tells the TCP proxy process to cut or heal links.

    Args:
        processes: Starts and stops the proxy.
        listen: One entry per link, with the keys "listen" (the proxy's port), "port" (the port to
            forward to) and "target" (the node at that port).
    """

    def __init__(self, processes: Processes, listen: Sequence[Mapping[str, int]]) -> None:
        path = processes.folder / "proxy.sock"
        plan = processes.folder / "proxy.json"
        plan.write_text(json.dumps({"listen": list(listen), "socket": str(path)}))
        processes.start("proxy", [sys.executable, "-I", "-S", str(_PROXY), str(plan)])
        self.cut: frozenset[Direction] = frozenset()
        deadline = time.monotonic() + 60
        while True:
            self._socket = socket.socket(socket.AF_UNIX)
            try:
                self._socket.connect(str(path))
                break
            except OSError:
                self._socket.close()
                if time.monotonic() > deadline or processes.exit_codes()["proxy"] is not None:
                    output = log_tail(processes.log("proxy"))
                    raise ServerError(f"the proxy did not start: {output}") from None
                time.sleep(0.01)
        self._answers = self._socket.makefile("rb")

    def send(self, command: Mapping[str, Any]) -> None:
        """Sends a command and waits until the proxy has applied it."""
        self._socket.sendall(json.dumps(command).encode() + b"\n")
        if not self._answers.readline():
            raise ServerError("the proxy has ended")

    def set_cut(self, directions: Iterable[Direction]) -> None:
        """Cuts the links with these (sender, receiver) pairs, and heals all other links."""
        self.cut = frozenset(directions)
        self.send({"cut": sorted(self.cut)})

    def close(self) -> None:
        """Disconnects from the proxy. The proxy keeps running until the supervisor kills it."""
        self._answers.close()
        self._socket.close()
