"""Every view shows a run whose actions name "leader", "follower" or "random", and find no node."""

from __future__ import annotations

import contextlib
import warnings
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import pytest

import electionlab as el
from electionlab import actions
from tests.support import FAIL_OVER

WORDS = ["leader", "follower", "random"]


def actions_on(protocol: Any, node: str) -> list[el.actions.Action]:
    """Returns an action of each kind that can name its node by a word."""
    plain = ["crash", "restart", "pause", "resume", "isolate", "resign", "start", "start_election"]
    message, timer = protocol.about["messages"][0]["name"], protocol.about["timers"][0]
    return [
        *(getattr(actions, name)(node) for name in plain),
        *(getattr(actions, name)(message, node, 2) for name in ("deliver", "drop", "duplicate")),
        actions.cut(node, 2),
        actions.heal(node, 2),
        actions.partition([node], [2]),
        actions.set_link(el.Link(one_way_delay_ms=6), node, 2),
        actions.fire(node, timer),
        actions.set_timer(node, timer, 5),
        actions.tick(node, 5),
        actions.set_clock(node, offset_ms=5),
        actions.set_disk(node, 1),
        actions.slow(node, 1),
        *(
            actions.command(node, command["name"], **{f["name"]: 2 for f in command["fields"]})
            for command in protocol.about["commands"]
        ),
    ]


def run_without_targets(protocol: Any) -> el.Cluster:
    """Isolates the initial leader. Then each action comes while all members are down."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", el.types.UsageWarning)
        leader = el.experiments.leader_crash()._leader_at_start(protocol, {})
        start = [actions.isolate("leader")]
        cluster = el.Cluster(protocol, seed=1, initial_leader=leader, actions=start)
        cluster.run_for(10)
        for node in cluster.members:
            cluster.crash(node, restart_after_ms=20)
        for action in (each for word in WORDS for each in actions_on(protocol, word)):
            with contextlib.suppress(ValueError):  # Not every protocol has every action.
                cluster.at(15, action)
        cluster.at(25, actions.heal())
        cluster.run_for(20)
        cluster.run_until_leader(agreed=True)
    assert sum(row.kind == "action" and row.time_ms == 15 for row in cluster.trace) > 30
    return cluster


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
@pytest.mark.parametrize("kind", FAIL_OVER)
def test_every_view_shows_actions_that_find_no_node(kind: Any, tmp_path: Path) -> None:
    cluster = run_without_targets(kind(3))
    trace = cluster.trace
    views = [cluster.explain, cluster.plot, cluster.plot_logs, trace.__str__, trace.to_mermaid]
    views += [trace.to_frame, trace.leaders, trace.messages, trace.votes, trace.answers]
    views += [trace.plot, trace.plot_roles, trace.plot_votes, trace.plot_timeouts]
    for view in views:
        try:
            assert view() is not None
        except ValueError as error:
            # A view may refuse a protocol, for example because it has no log.
            if ".protocol=" not in str(error):
                raise
        plt.close("all")
    trace.save(tmp_path / "run.jsonl")
    assert el.Cluster.load(tmp_path / "run.jsonl").trace.hash == trace.hash


@pytest.mark.slow
def test_a_notebook_and_a_gif_show_actions_that_find_no_node(tmp_path: Path) -> None:
    cluster = run_without_targets(el.RaftLog(3))
    assert cluster._repr_html_()
    assert cluster.trace._repr_html_()
    cluster.trace.animate(tmp_path / "run.gif", seconds=1)


@pytest.mark.parametrize("word", WORDS)
def test_a_word_in_the_first_actions_gives_the_picture_of_the_node_that_it_means(word: str) -> None:
    def run(node: Any) -> el.Trace:
        cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1, actions=[actions.isolate(node)])
        cluster.run_for(400)
        return cluster.trace

    titles = [run(node).plot_roles().get_title(loc="left") for node in (word, 1, 2, 3)]
    plt.close("all")
    assert titles[0] in titles[1:]
