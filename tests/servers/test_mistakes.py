"""Flawed recipes from published code and from introductory texts fail on real servers."""

from __future__ import annotations

import os
import re
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from kazoo.client import KazooClient

from bench.servers.client_faults.judge import judge
from bench.servers.client_faults.mistakes import MISTAKES, provoke
from bench.servers.zookeeper import ZooKeeperEnsemble
from tests.servers.helpers import single_etcd
from tests.support import ROOT
from tests.waiting import DEADLINE_S, wait_until

PAGE = (ROOT / "docs/teaching/cases.md").read_text(encoding="utf-8")


def example(containing: str) -> tuple[str, str]:
    """The block of the page that contains a text, and the output below it, if there is one."""
    blocks = re.findall(r"^```(?:py|sh)\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", PAGE, re.M | re.S)
    [found] = [block for block in blocks if containing in block[0]]
    return found


@pytest.mark.parametrize("command", ["etcdctl put", "etcdctl txn"])
def test_etcd_answers_as_the_page_of_mistakes_says(command: str) -> None:
    code, output = example(command)
    with single_etcd() as cluster:
        env = {**os.environ, "ETCDCTL_ENDPOINTS": cluster.endpoints[0]}
        assert subprocess.check_output(["sh", "-c", code], env=env, text=True) == output


@pytest.fixture(scope="module")
def zk() -> Iterator[KazooClient]:
    with ZooKeeperEnsemble(partitions=False) as ensemble:
        client = KazooClient(",".join(ensemble.endpoints))
        client.start(DEADLINE_S)
        yield client
        client.stop()
        client.close()


def test_kazoo_refuses_a_watch_that_is_not_a_function(zk: KazooClient) -> None:
    code, output = example("watch=True")
    with pytest.raises(TypeError) as raised:
        exec(code, {"zk": zk, "predecessor": "/election/n0"})
    assert f"TypeError: {raised.value}\n" == output


def test_the_corrected_follower_leads_only_when_all_before_it_are_gone(zk: KazooClient) -> None:
    first, second, third = (
        zk.create("/election/n", ephemeral=True, sequence=True, makepath=True) for _ in range(3)
    )
    variables = {"zk": zk, "threading": threading, "my_znode": third.rpartition("/")[2]}
    with ThreadPoolExecutor(1) as pool:
        leads = pool.submit(exec, example("get_children")[0], variables)
        try:
            for znode in (second, first):
                wait_until(lambda znode=znode: variables.get("predecessor") == znode, "the watch")
                assert not leads.done()
                zk.delete(znode)
            leads.result(DEADLINE_S)
        finally:
            zk.delete("/election", recursive=True)  # or a failed test would wait forever


@pytest.mark.parametrize(
    ("recipe", "leaders"), [("UnconditionalPut", 2), ("UnreadRenewal", 2), ("IgnoredVanishing", 0)]
)
def test_a_flawed_recipe_breaks_its_promise(recipe: str, leaders: int) -> None:
    trial = provoke(recipe)
    history = trial.history()
    assert not trial.gave_up
    assert [event for event in history if event["kind"] == "crashed"] == []
    assert MISTAKES[recipe].promise in dict(judge(history).broken)

    # Each scenario ends while the damage lasts, and then closes the contenders that still run.
    closes_s = [event["t"] for event in history if event["kind"] == "close"]
    end_s = closes_s[0] if leaders else closes_s[-1]
    kinds = [event["kind"] for event in history if event["t"] < end_s]
    assert kinds.count("elected") - kinds.count("lost") == leaders
