"""What an error recommends works when it is typed as the error shows it."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable
from typing import Any

import matplotlib.pyplot as plt
import pytest

import electionlab as el
from tests.python.cli.helpers import call

FAMILIES = [el.Bully, el.Ring, el.Raft, el.Paxos, el.Zab, el.Lease]


def code_in(text: str, pattern: str, value: str = "...") -> str:
    """Returns the code that a message recommends, with ``value`` in place of its dots."""
    found = re.search(pattern, text)
    assert found, text
    return found[0].replace("...", value)


def error_of(mistake: Callable[[], Any]) -> str:
    with pytest.raises(ValueError) as raised:  # noqa: PT011
        mistake()
    return str(raised.value)


@pytest.mark.parametrize(
    ("start", "keyword", "value"),
    [
        ("el.Cluster(el.Lease(3)", "fencing=True", "'token'"),
        ("el.Cluster(el.Bully(3)", "loss_probability=0.1", "0.1"),
        ("el.Cluster(el.Zab(3)", "write_delay_ms=2", "2"),
        ("el.check(el.Raft(2)", "max_states=50", "50"),
        ("el.sweep(el.Ring(3), trials=2", "horizon_ms=5000", "5000"),
    ],
)
def test_a_misplaced_keyword_works_in_its_recommended_place(
    start: str, keyword: str, value: str
) -> None:
    said = error_of(lambda: eval(f"{start}, {keyword})"))
    argument = code_in(said, r"\w+=[\w.]+\(.*\)$", value)
    eval(f"{start}, {argument})")


@pytest.mark.parametrize(
    ("mistake", "meant"),
    [
        (lambda: el.sweep(el.Raft(3), metric=["agreed_ms"]), "metrics"),  # type: ignore[call-arg]
        (lambda: el.compare(protocol=["raft"]), "protocols"),  # type: ignore[call-arg]
    ],
)
def test_a_misspelt_keyword_is_not_sent_to_an_unrelated_class(mistake: Any, meant: str) -> None:
    assert repr(meant) in error_of(mistake)


@pytest.mark.parametrize("family", FAMILIES)
def test_the_recommended_set_link_has_its_arguments_in_order(family: Any) -> None:
    cluster: Any = el.Cluster(family(3), seed=1)
    sender, receiver = 1, cluster.labels[-1]
    said = error_of(lambda: cluster.set_link(sender, receiver, loss_probability=0.5))
    names = {"el": el, "set_link": cluster.set_link, "sender": sender, "receiver": receiver}
    eval(code_in(said, r"set_link\(.*\)$", "0.5"), names)

    names["link"] = link = el.Link(loss_probability=0.25)
    said = error_of(lambda: cluster.set_link(sender, receiver, link=link))
    eval(code_in(said, r"set_link\(.*\)$"), names)


@pytest.mark.parametrize("nodes", [3, ["a", "b", "c"]])
def test_paxos_chooses_the_value_if_it_is_proposed_as_recommended(nodes: Any) -> None:
    protocol = el.Paxos(nodes)
    said = error_of(lambda: el.Cluster(protocol).propose("x", node=protocol.labels[0]))
    cluster = el.Cluster(eval(code_in(said, r"protocol\.replace\(.*?\)")), seed=1)
    eval("cluster." + code_in(said, r"start_election\(.*?\)"))
    cluster.run_for(500)
    assert cluster.diagnosis.fields["value"] == "x"


def test_quorums_that_share_no_node_run_if_they_are_marked_as_recommended() -> None:
    two = {"at_least": 2}
    said = error_of(lambda: el.Raft(4, quorum=two))
    el.Raft(4, quorum=two | eval("{" + code_in(said, r"'\w+': \w+") + "}"))
    said = error_of(lambda: el.Paxos(4, prepare_quorum=two, accept_quorum=two))
    marked = two | eval("{" + code_in(said, r"'\w+': \w+") + "}")
    el.Paxos(4, prepare_quorum=two, accept_quorum=marked)


def test_the_command_line_takes_options_as_its_errors_write_them() -> None:
    run = ["run", "raft", "-q", "-n", "3"]
    logs = ["-o", "logs=[[1,2],[1,1,2],[2]]"]
    call(*run, *logs, "-o", code_in(call(*run, *logs, code=2).stderr, r"\w+=True"))
    said = call(*run, "-o", "quorum=2", code=2).stderr
    for pattern in (r"\{.*?\}", r"'\w+'", r"(?<=')\w+"):  # A shell removes the quotes of a word.
        call(*run, "-o", "quorum=" + code_in(said, pattern))


def test_the_checker_takes_the_arguments_that_it_suggests() -> None:
    few = el.checker.Bounds(states=200)
    suggestions = [s for s in el.check(el.Lease(2), bounds=few).suggestions if "=" in s]
    assert any("timing" in suggestion for suggestion in suggestions)
    for suggestion in suggestions:
        given = eval("dict(" + code_in(suggestion, r"\w+=\S*[^,\s]") + ")")
        if "bounds" in suggestion:
            given = {"bounds": dataclasses.replace(few, **given)}
        el.check(el.Lease(2), **{"bounds": few, **given})


@pytest.mark.parametrize(("name", "values"), [("nodes", [3, 5]), ("network.fifo", [True, False])])
def test_a_heat_map_of_three_parameters_is_drawn_after_the_recommended_choice(
    name: str, values: list[Any]
) -> None:
    result = el.sweep(
        lambda low, width: el.Raft(3, election_timeout_ms=(low, low + width)),
        {name: values, "low": [150, 300], "width": [50, 150]},
        trials=20,
    )
    said = error_of(lambda: result.plot_heatmap("low", "width"))
    chosen = eval("result." + code_in(said, r"at\(.*?\)", repr(values[0])))
    assert len(chosen.points) == 4
    plt.close(chosen.plot_heatmap("low", "width").figure)


def test_too_many_curves_are_drawn_after_pooling_as_recommended() -> None:
    over = {"nodes": [3, 5], "heartbeat_interval_ms": list(range(10, 20))}
    result = el.sweep(el.Raft(3), over, trials=20)
    said = error_of(lambda: result.plot_lines("nodes"))
    pool = code_in(said, r"pool=\S*\]")
    plt.close(eval(f"result.plot_lines('nodes', {pool})").figure)
