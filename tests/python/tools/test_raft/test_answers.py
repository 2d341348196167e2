"""Every field of an answer is validated, and an error says which one is wrong."""

import copy
import functools
import itertools

import pytest

import electionlab as el
from electionlab.model.user_protocol import plain
from electionlab.tools.test_raft.answers import MAX_MESSAGES, MAX_NESTING, checked_answer
from electionlab.tools.test_raft.process import ProgramError

START = {"op": "start", "now_ms": 0.0}
TIMER = {"op": "timer", "now_ms": 152.3}
BASE = {"role": "leader", "term": 3}


def checked(fields, request=START):
    return checked_answer(copy.deepcopy(BASE | fields), request, 1, 3)


def sending(kind, **fields):
    return {"send": [{"to": 2, "message": {"kind": kind, **fields}}]}


def nested(depth):
    return functools.reduce(lambda inner, _: [inner], range(depth), 0)


FULL = {
    "leader": 1, "last_log_index": 4, "commit_index": 2, "store": {"random": 2**64},
    "apply": [{"index": 1, "value": None}], "wake_ms": 310, "tick_ms": 10,
    "offers": ["restart", "save"], "election_only": False,
    **sending("AppendEntries", term=3, prev_log_index=0, prev_log_term=0, leader_commit=0,
              entries=[{"term": 3, "value": 17}], own={"a": [1.5, "é"]}),
}  # fmt: skip


@pytest.mark.parametrize("fields", [{}, FULL, sending("Own", term="x", a=nested(MAX_NESTING - 1))])
def test_a_right_answer_is_unchanged(fields):
    assert checked(fields) == BASE | fields


def test_null_is_absent_unless_it_has_a_meaning():
    assert checked(dict.fromkeys(FULL)) == BASE | {"leader": None, "store": None, "wake_ms": None}
    assert checked({"leader": 0})["leader"] is None
    assert checked({"apply": [{"index": 1}]})["apply"] == [{"index": 1, "value": None}]
    nulls = sending("AppendEntries", term=3, entries=None, leader_commit=None)
    assert checked(nulls) == BASE | sending("AppendEntries", term=3, entries=[])


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"role": "Leader"}, 'role="Leader"'),
        ({"term": None}, "term=null"),
        ({"term": True}, "term=true"),
        ({"term": 3.0}, "term=3.0"),
        ({"term": -1}, "term=-1"),
        ({"term": 2**62 + 1}, f"term={2**62 + 1}"),
        ({"leader": 4}, "leader=4"),
        ({"commit_index": -1}, "commit_index=-1"),
        ({"wake_ms": "5"}, 'wake_ms="5"'),
        ({"wake_ms": 10**400}, "wake_ms=1000"),
        ({"wake_ms": float("nan")}, "wake_ms=NaN"),
        ({"tick_ms": 0}, "tick_ms=0"),
        ({"offers": ["load"]}, 'offers=["load"]'),
        ({"election_only": 1}, "election_only=1"),
        ({"Sends": None}, '"send"?'),
        ({"\x1b[2J": 1}, r"\x1b[2J=1"),
        ({"send": {}}, "send={}"),
        ({"send": [2]}, "send[0]=2"),
        ({"send": sending("Own")["send"] * (MAX_MESSAGES + 1)}, "send=[{"),
        ({"send": [{"to": 1, "message": {}}]}, "send[0].to=1"),
        ({"send": [{"to": 0, "message": {}}]}, "send[0].to=0"),
        ({"send": [{"to": 2}]}, "no send[0].message"),
        ({"send": [{"to": 2, "msg": {}}]}, "send[0].msg={}"),
        (sending(7), "send[0].message.kind=7"),
        (sending("RequestVote", Term=1), "no send[0].message.term"),
        (sending("RequestVote", term=1, last_log_index=-1), "message.last_log_index=-1"),
        (sending("RequestVoteReply", term=1, vote_granted=1), "message.vote_granted=1"),
        (sending("AppendEntries", term=1, entries=[{}]), "no send[0].message.entries[0].term"),
        (sending("Own", a={"b": [0, 2**63]}), f"message.a.b[1]={2**63}"),
        (sending("Own", a=nested(MAX_NESTING)), "message.a[0][0]"),
        ({"apply": [{"index": 0}]}, "apply[0].index=0"),
        ({"apply": [{"index": 1, "command": 7}]}, "apply[0].command=7"),
    ],
)
def test_an_error_names_the_field_its_value_and_the_request(fields, named):
    with pytest.raises(ProgramError) as caught:
        checked(fields)
    text = str(caught.value)
    assert caught.value.kind == "output"
    assert named in text
    assert '"op":"start"' in text
    assert text.isprintable()
    assert len(text) < 500


def test_some_fields_belong_to_one_request():
    with pytest.raises(ProgramError, match="tick_ms=10"):
        checked({"tick_ms": 10}, TIMER)
    with pytest.raises(ProgramError, match="no role"):
        checked_answer({}, TIMER, 1, 3)
    with pytest.raises(ProgramError, match="no saved"):
        checked_answer({}, {"op": "save"}, 1, 3)
    assert checked_answer({"saved": None}, {"op": "save"}, 1, 3) == {"saved": None}
    assert checked_answer({}, {"op": "load", "saved": None}, 1, 3) == {}


def places(value):
    """Yields (container, key) for everything inside a JSON value."""
    if isinstance(value, (dict, list)):
        for key in value if isinstance(value, dict) else range(len(value)):
            yield value, key
            yield from places(value[key])


@pytest.mark.parametrize(
    "value", [None, True, -1, 2**63, 0.5, "", "x", [], [[]], [{}], {}, {"a": None}]
)
def test_any_value_in_any_place_is_refused_or_fits_the_engine(value):
    for index in range(len(list(places(BASE | FULL)))):
        answer = copy.deepcopy(BASE | FULL)
        container, key = list(places(answer))[index]
        container[key] = copy.deepcopy(value)
        try:
            checked_answer(answer, START, 1, 3)
        except ProgramError:
            continue
        plain(answer | {"store": None})


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_quick_check_in_cpp_accepts_only_what_the_full_one_leaves_unchanged(nodes):
    usual = {k: v for k, v in FULL.items() if k not in ("tick_ms", "offers", "election_only")}
    usual = copy.deepcopy(BASE | usual | {"store": [1]})
    usual["send"] += sending("RequestVoteReply", term=3, vote_granted=True)["send"]
    is_usual = functools.partial(el.Program(["none"], nodes)._replicas._is_usual, node=1)
    assert is_usual(usual) == (nodes == 3)
    missing = object()
    values = [
        missing,
        None,
        True,
        -2,
        -1,
        0,
        1,
        4,
        2**62 + 1,
        2**63,
        0.5,
        1e13,
        "",
        "RequestVote",
        [],
        [{}],
        {},
        {"a": None},
        nested(MAX_NESTING),
    ]
    for index, value in itertools.product(range(len(list(places(usual)))), values):
        answer = copy.deepcopy(usual)
        container, key = list(places(answer))[index]
        container[key] = value
        if value is missing:
            del container[key]
        if is_usual(answer):
            assert checked_answer(copy.deepcopy(answer), TIMER, 1, nodes) == answer
    assert not is_usual(BASE | {"tick_ms": 10})
    assert not is_usual(BASE | {"send": usual["send"] * MAX_MESSAGES})
