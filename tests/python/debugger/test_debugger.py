"""The debugger without a browser: its replies, its branches and its saved files."""

from __future__ import annotations

import base64
import gzip
import json
import re
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.debugger import Session, html_of
from tests.python.debugger.hostile import HOSTILE, Talker
from tests.support import ENGINE


def session(protocol: Any = None, **options: Any) -> Session:
    cluster = el.Cluster(protocol or el.Raft(nodes=5), seed=7)
    return Session(cluster, **options)


def ask(s: Session, do: str, **request: Any) -> dict[str, Any]:
    reply = s.answer({"do": do, "id": 1, **request})
    assert "error" not in reply, reply["error"]
    assert json.loads(json.dumps(reply, allow_nan=False)) == reply
    return reply


@pytest.mark.parametrize("name", sorted(el.protocols.PROTOCOLS))
def test_every_protocol_can_be_stepped_forward_and_back(name: str) -> None:
    s = session(el.protocols.PROTOCOLS[name](nodes=3))
    first = ask(s, "hello")
    assert first["about"]["actors"] == len(s.cluster.labels)
    seen = [first["snapshot"]]
    for _ in range(25):
        reply = ask(s, "step")
        if reply["note"]:
            break
        assert reply["before"] == seen[-1]
        seen.append(reply["snapshot"])
    assert len(seen) > 3
    for event in reversed(range(len(seen))):
        assert ask(s, "seek", event=event)["snapshot"] == seen[event]
    assert ask(s, "seek", event=len(seen) - 1)["snapshot"] == seen[-1]
    assert s.cluster.trace.replay().trace.hash == s.cluster.trace.hash


def test_manual_actions_are_in_the_trace_and_replay() -> None:
    s = session()
    ask(s, "run_to", what="leader")
    leader = s.cluster.leader
    message = next(p for p in s.cluster.pending if p.kind == "message")
    ask(s, "act", actions=[{"action": "drop", "message": message.message}])
    ask(
        s,
        "act",
        actions=[
            {"action": "partition", "groups": [[leader], [n for n in range(1, 6) if n != leader]]}
        ],
    )
    ask(s, "run_to", what="leader")
    assert s.cluster.leader != leader
    done = [e["do"]["action"] for e in s.cluster._journal() if "do" in e]
    assert done == ["drop", "partition"]
    again = s.cluster.trace.replay()
    assert again._fingerprint == s.cluster._fingerprint
    exported = ask(s, "export", what="trace")["text"].splitlines()
    assert json.loads(exported[0])["journal"] == s.cluster.trace.recipe["journal"]


def test_an_action_in_the_past_keeps_the_old_future_as_a_branch() -> None:
    s = session()
    cluster = s.cluster
    ask(s, "run_to", what="leader")
    end, kept = cluster.event_count, cluster._fingerprint
    ask(s, "seek", event=3)
    reply = ask(s, "act", actions=[{"action": "crash", "node": 2}])
    assert s.cluster is cluster
    assert [b["last"] for b in reply["branches"]] == [4, end]
    assert [b["parted"] for b in reply["branches"]] == [0, 3]
    beside = ask(s, "compare", branch=1)
    assert beside["parted"] == 3
    assert beside["snapshot"]["nodes"]["2"]["role"] == "follower"
    assert reply["snapshot"]["nodes"]["2"]["role"] == "down"
    ask(s, "switch", branch=1)
    assert s.cluster._fingerprint == kept


def test_two_branches_are_compared_from_where_they_diverge() -> None:
    s = session()
    ask(s, "run_to", what="leader")
    parted = s.cluster.event_count
    ask(s, "fork")
    ask(s, "act", actions=[{"action": "cut", "sender": [1], "receiver": [2], "both_ways": True}])
    s.branches[0].run(max_events=3)
    ask(s, "advance", to_ms=s.branches[0].now)
    since = ask(s, "compare", branch=0)["since"]
    assert since["here"]["rows"][0]["action"] == "cut"
    there = s.branches[0].trace
    assert [row["line"] for row in since["there"]["rows"]] == [
        there._line(i) for i in range(len(there)) if there[i]["step"] > parted
    ]
    assert since["there"]["more"] == 0


def test_run_to_leader_finds_a_second_leader_even_without_epochs() -> None:
    s = session(el.Bully(nodes=3))
    ask(s, "run_to", what="leader")
    assert s.cluster.leader == 3
    ask(s, "act", actions=[{"action": "partition", "groups": [[3], [1, 2]]}])
    assert ask(s, "run_to", what="leader")["note"] == ""
    assert {n.node for n in s.cluster.nodes.values() if n.role == "leader"} == {2, 3}


def test_bookmarks_round_trip(tmp_path: Path) -> None:
    cluster = el.Cluster(el.Raft(nodes=3), seed=7)
    cluster.run(max_events=5)
    widget = cluster.debug(bookmarks={"early": 2})
    ask(widget.session, "bookmark", label="<late>")
    assert widget.bookmarks == {"early": 2, "<late>": 5}
    cluster.trace.to_html(tmp_path / "run.html", bookmarks=widget.bookmarks)
    head = json.loads(data_of((tmp_path / "run.html").read_text(encoding="utf-8"))[0])
    assert [(m["label"], m["event"]) for m in head["bookmarks"]] == [("early", 2), ("<late>", 5)]
    with pytest.raises(ValueError, match=r"bookmarks\['x'\]=6: must be"):
        cluster.debug(bookmarks={"x": 6})
    with pytest.raises(ValueError, match=r"bookmarks=\[1\]: must be a dict"):
        cluster.trace.to_html(tmp_path / "run.html", bookmarks=[1])


def test_a_fork_starts_an_independent_branch_at_the_current_event() -> None:
    s = session()
    ask(s, "run_to", what="leader")
    end = s.cluster.event_count
    ask(s, "seek", event=4)
    reply = ask(s, "fork")
    assert (reply["branch"], reply["last"], reply["timeline"]["starts"][-1][0]) == (1, 4, 1)
    rows = ask(s, "rows", first=0, last=256)["rows"]
    assert rows[-1]["step"] == 4
    assert ask(s, "seek", event=2)["last"] == 4
    ask(s, "step")
    ask(s, "step")
    reply = ask(s, "act", actions=[{"action": "pause", "node": 1}])
    assert [b["last"] for b in reply["branches"]] == [end, 5]
    assert s.branches[0]._last_event == end


def test_advance_replays_recorded_events_before_it_simulates_new_ones() -> None:
    s = session()
    s.cluster.run(until=250)
    recorded = s.cluster.trace
    ask(s, "seek", event=0)
    reply = ask(s, "advance", to_ms=200)
    frame = recorded.to_frame()
    assert reply["snapshot"]["event"] == frame.loc[frame["time_ms"] <= 200, "step"].max()
    ask(s, "advance", to_ms=250)
    assert s.cluster.trace.hash == recorded.hash
    ask(s, "advance", to_ms=600)
    assert s.cluster.now == 600
    assert s.cluster.event_count > recorded._columns["step"][-1]


def test_the_animation_preview_matches_the_run_and_changes_nothing() -> None:
    s = session()
    animation = ask(s, "animation", event=0)
    assert s.cluster.event_count == 0
    assert animation["ahead"]
    assert animation["states"][0] == ask(s, "state")["snapshot"]
    state, states = animation["states"][0], [animation["states"][0]]
    for change in animation["states"][1:]:
        state = patched(state, change)
        states.append(state)
    s.cluster.run(max_events=len(states) - 1)
    assert ask(s, "state")["snapshot"] == states[-1]
    rows = animation["rows"]
    assert [row["line"] for row in rows] == list(s.cluster.trace.lines())[: len(rows)]
    more = ask(s, "animation", event=states[-1]["event"])
    assert more["states"][0] == states[-1]


def test_a_batch_of_the_animation_is_shorter_if_many_messages_are_in_flight() -> None:
    crowded = Session(el.Cluster(el.Bully(30), seed=1))
    batch = ask(crowded, "animation", event=0)
    last = len(batch["states"]) - 1
    assert 0 < last < len(ask(session(), "animation", event=0)["states"]) - 1
    assert not batch["complete"]
    assert batch["rows"][-1]["step"] == last


def test_a_click_applies_at_the_displayed_time() -> None:
    s = session()
    animation = ask(s, "animation", event=0)
    begins = next(row for row in animation["rows"] if row["kind"] == "leader")
    shown, leader, at = begins["step"], begins["node"], begins["time_ns"] / 1e6 + 0.125
    crash = {"action": "crash", "node": leader}
    reply = ask(s, "act", event=shown, at_ms=at, actions=[crash])
    assert reply["snapshot"]["now"] == pytest.approx(at)
    assert reply["snapshot"]["event"] == shown + 1
    assert s.cluster.trace.replay()._fingerprint == s.cluster._fingerprint
    # These events lie beyond what the page has shown, so they are not kept as a branch.
    s.cluster.run(max_events=4)
    pause = {"action": "pause", "node": 1 + leader % 5}
    reply = ask(s, "act", event=shown + 1, at_ms=at, unseen=True, actions=[pause])
    assert (reply["snapshot"]["event"], len(reply["branches"])) == (shown + 2, 1)


@pytest.mark.parametrize("recorded", [False, True])
def test_an_action_can_be_undone(recorded: bool) -> None:
    s = session()
    if recorded:
        s.cluster.run(max_events=40)
    future = ask(s, "animation", event=8)
    ask(s, "act", event=8, at_ms=0, actions=[{"action": "crash", "node": 2}])
    assert ask(s, "animation", event=8)["rows"] != future["rows"]
    reply = ask(s, "undo", event=8)
    assert reply["snapshot"]["nodes"]["2"]["role"] == "follower"
    again = ask(s, "animation", event=8)
    assert (again["states"], again["rows"]) == (future["states"], future["rows"])


def test_a_second_undo_does_not_bring_back_the_first_crash() -> None:
    s = session()
    future = ask(s, "animation", event=8)
    for node in (2, 3):
        ask(s, "act", event=8, at_ms=0, actions=[{"action": "crash", "node": node}])
        ask(s, "undo", event=8)
        assert ask(s, "animation", event=8) == future


def test_observers_see_each_new_event_once_and_cannot_reenter() -> None:
    s = session()
    seen = []
    s.cluster.observe(lambda event: seen.append((event.step, "error" in s.answer({"do": "fork"}))))
    ask(s, "animation", event=0)
    ask(s, "run_to", what="leader")
    ask(s, "act", actions=[{"action": "crash", "node": 1}])
    assert seen == [(step, True) for step in range(1, s.cluster.event_count + 1)]


def test_a_search_that_finds_nothing_leaves_the_run_where_it_is() -> None:
    s = session()
    ask(s, "run_to", what="leader")
    before = s.cluster._fingerprint
    assert "no leader change within" in ask(s, "run_to", what="leader")["note"]
    assert s.cluster._fingerprint == before


def test_the_session_notices_changes_made_from_python() -> None:
    s = session()
    version = ask(s, "hello")["version"]
    assert "timeline" not in ask(s, "state", version=version)
    s.cluster.crash(3)
    reply = ask(s, "state", version=version)
    assert reply["timeline"]["marks"][-1][2:] == [3, "action", "crash"]


@pytest.mark.parametrize(
    ("request_", "says"),
    [
        ({"do": "eval"}, "do='eval': must be one of"),
        ({}, "do=None: must be one of"),
        ({"do": "seek", "event": 99}, "event=99: must be"),
        ({"do": "seek", "event": "1"}, "event='1': must be"),
        ({"do": "switch", "branch": 1}, "branch=1: must be"),
        ({"do": "act", "actions": [{"action": "at_random"}]}, "must be one of 'command'"),
        ({"do": "act", "actions": "crash"}, "actions: must be a list"),
        ({"do": "act", "actions": [{"action": "crash", "node": 9}]}, "node"),
        ({"do": "act", "actions": [{"action": "drop", "message": 77}]}, "77"),
        ({"do": "advance", "to_ms": float("nan")}, "to_ms=nan: must be"),
        ({"do": "rows", "first": -1, "last": 3}, "first=-1: must be"),
        ({"do": "rows", "first": 0, "last": 10**9}, "last=1000000000: must be"),
        ({"do": "export", "what": "exe"}, "what='exe': must be"),
        ({"do": "bookmark", "remove": 0}, "remove=0: must be"),
    ],
)
def test_a_refused_request_changes_nothing(request_: dict[str, Any], says: str) -> None:
    s = session()
    before = s.cluster._fingerprint
    reply = s.answer(request_)
    assert says in reply["error"]
    assert s.cluster._fingerprint == before
    assert len(s.branches) == 1


def test_a_batch_of_actions_is_atomic() -> None:
    s = session()
    s.cluster.run(max_events=6)
    reply = s.answer(
        {"do": "act", "actions": [{"action": "crash", "node": 1}, {"action": "crash", "node": 9}]}
    )
    assert "error" in reply
    assert s.cluster.event_count == 6
    assert s.cluster._journal() == []


def test_the_debugger_refuses_objects_that_it_cannot_show() -> None:
    with pytest.raises(ValueError, match="record=False"):
        Session(el.Cluster(el.Raft(3), seed=1, record=False))
    with pytest.raises(ValueError, match=r"positions\[1\]=\(1,\): must be two finite numbers"):
        session(positions={1: (1,)})
    with pytest.raises(ValueError, match="positions=9: must be"):
        session(positions={9: (0, 0)})
    with pytest.raises(ValueError, match="height=10: must be"):
        el.Cluster(el.Raft(3), seed=1).debug(height=10)


def test_a_counterexample_opens_at_its_start_and_stops_at_its_end() -> None:
    result = el.check(
        el.Raft(3), "one_leader_at_a_time", bounds=el.checker.Bounds(epoch=2, copies=1), threads=1
    )
    s = result.counterexample.debug().session
    reply = ask(s, "hello")
    assert reply["about"]["by_hand"]
    assert reply["snapshot"]["event"] == 3  # all three have started
    for _ in range(reply["last"] - 3):
        reply = ask(s, "step")
    roles = [n["role"] for n in reply["snapshot"]["nodes"].values()]
    assert roles.count("leader") == 2
    assert reply["snapshot"]["broken"] == 1
    assert "choose a message or a timer" in ask(s, "step")["note"]


# --- the file -------------------------------------------------------------------------------------


def data_of(page: str) -> list[str]:
    found = re.search(r'data-title="[^"]*">([^<]*)<', page)
    assert found
    return gzip.decompress(base64.b64decode(found[1])).decode().split("\n")


def patched(before: dict[str, Any], change: dict[str, Any]) -> dict[str, Any]:
    after = {k: v for k, v in before.items() if k not in change.get("-", ())}
    after |= change.get("=", {})
    return after | {k: patched(before[k], v) for k, v in change.get("~", {}).items()}


@pytest.mark.parametrize("protocol", [*ENGINE, el.ZkRecipe, el.EtcdRecipe])
def test_the_html_export_contains_every_state_and_the_trace(protocol: Any, tmp_path: Path) -> None:
    cluster = el.Cluster(protocol(nodes=3), seed=3)
    cluster.run(max_events=150)
    cluster.crash("leader")
    cluster.run(max_events=50)
    trace = cluster.trace
    trace.to_html(tmp_path / "run.html")
    lines = data_of((tmp_path / "run.html").read_text(encoding="utf-8"))
    rows, events = len(trace), cluster.event_count
    states = [json.loads(line) for line in lines[1 + rows : 2 + rows + events]]
    state: dict[str, Any] = {}
    live = Session(cluster)
    for event, line in enumerate(states):
        state = line if event % 128 == 0 else patched(state, line)
        assert state == ask(live, "seek", event=event)["snapshot"]
        assert [n["role"] for n in state["nodes"].values()] == [
            n.role for n in cluster.nodes.values()
        ]
    assert lines[2 + rows + events : -1] == list(trace._file_lines())[:-1]


@pytest.mark.parametrize("text", HOSTILE)
def test_hostile_names_are_escaped_in_the_file(text: str) -> None:
    cluster = el.Cluster(Talker(text), seed=1)
    cluster.run_for(20)
    page = html_of(cluster.trace, title=text, bookmarks={text: 1})
    plain = html_of(el.Cluster(Talker("plain"), seed=1).trace)
    for sign in ("<script", "</script", "<svg", "<img", "<!--", "]]>"):
        assert page.count(sign) == plain.count(sign), sign
    assert "default-src 'none'" in page
    assert "unsafe" not in page


def test_the_call_that_a_widget_suggests_in_a_terminal_writes_a_page(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("anywidget")
    monkeypatch.chdir(tmp_path)
    cluster = el.Cluster(el.Raft(3))
    cluster.run_until_leader()
    sliders = el.classroom.sliders(lambda n: ("", cluster), n=[1])
    for widget, subject in ((cluster.debug(), "widget"), (sliders, "trace"), (el.playground(), "")):
        ((call, file),) = re.findall(r'(\S+\("(.+)"\))', repr(widget))
        eval(subject + call, {"el": el, "widget": widget, "trace": cluster.trace})
        assert Path(file).is_file()
        Path(file).unlink()
