"""A protocol in Python can be swept although its attributes are not all plain data."""

from __future__ import annotations

import logging
import threading
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import networkx as nx
import pytest

import electionlab as el


class Holder(el.UserProtocol):
    def __init__(self, nodes: int, held: Any = None) -> None:
        super().__init__(nodes)
        self.held = held

    def view(self, ctx: Any) -> Any:
        return "leader" if ctx.node == 1 else "follower", 1, 0


def test_a_protocol_may_hold_a_logger_a_graph_a_lock_or_a_file(tmp_path: Path) -> None:
    with (tmp_path / "log").open("w", encoding="utf-8") as file:
        for held in (logging.getLogger("mine"), nx.path_graph(3), threading.Lock(), [file]):
            assert list(el.sweep(Holder(3, held), trials=2).column("agreed_ms")) == [0, 0]


def test_an_attribute_that_cannot_reach_another_process_is_named() -> None:
    pool = ProcessPoolExecutor(1, get_context("spawn"))
    with pool, pytest.raises(ValueError, match=r"Holder\.held=.*Leave out executor"):
        el.sweep(Holder(3, threading.Lock()), trials=1, executor=pool)


def test_a_held_graph_identifies_a_point_by_its_contents() -> None:
    used = nx.path_graph(3)
    assert used.degree[1] == 2
    path, same, cycle = (
        el.sweep(Holder(3, graph), trials=1).points[0].code
        for graph in (nx.path_graph(3), used, nx.cycle_graph(3))
    )
    assert path == same != cycle
