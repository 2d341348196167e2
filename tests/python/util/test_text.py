"""Lists, counts, durations and paragraphs read as a person would write them."""

import pytest

from electionlab._util.text import counted, duration, listed, wrapped


def test_a_list_has_its_conjunction_before_the_last_item() -> None:
    assert [listed(range(1, n + 1)) for n in range(4)] == ["", "1", "1 and 2", "1, 2 and 3"]
    assert listed(iter("abc"), "or") == "a, b or c"


def test_only_one_is_singular() -> None:
    assert [counted(n, "run") for n in (0, 1, 2)] == ["0 runs", "1 run", "2 runs"]
    assert [counted(n, "crash", "crashes") for n in (1, 2)] == ["1 crash", "2 crashes"]
    assert [counted(n, "change") for n in (0.5, 1.0, 2.0)] == [
        "0.5 changes",
        "1 change",
        "2 changes",
    ]


def test_a_large_count_keeps_all_its_digits() -> None:
    assert counted(123_456_789_012, "state") == "123,456,789,012 states"
    assert counted(2000, "run") == "2,000 runs"


@pytest.mark.parametrize(
    ("ms", "plain", "precise"),
    [
        (0, "0 ms", "0 ms"),
        (0.25, "0 ms", "0.25 ms"),
        (-0.25, "0 ms", "-0.25 ms"),
        (999.4, "999 ms", "999 ms"),
        (999.6, "1.0 s", "1 s"),
        (-999.6, "-1.0 s", "-1 s"),
        (1194, "1.2 s", "1.19 s"),
        (59_970, "60.0 s", "60 s"),
        (119_400, "119.4 s", "119 s"),
        (119_970, "2 min", "2 min"),
        (7_199_000, "2.0 h", "2 h"),
        (9_000_000, "2.5 h", "2.5 h"),
        (1234 * 3.6e6, "1234.0 h", "1230 h"),
    ],
)
def test_a_duration_gets_its_unit_after_rounding(ms: float, plain: str, precise: str) -> None:
    assert (duration(ms), duration(ms, precise=True)) == (plain, precise)


def test_lines_are_indented_and_fit_the_width() -> None:
    assert wrapped("one two three four", 9, first="- ", indent="  ") == [
        "- one two",
        "  three",
        "  four",
    ]
    assert wrapped("") == []


def test_options_and_paths_stay_whole_unless_words_may_be_split() -> None:
    assert wrapped("use --election-timeout", 20) == ["use", "--election-timeout"]
    assert wrapped("see /var/log/etcd.log", 8) == ["see", "/var/log/etcd.log"]
    assert wrapped("abcdefghij", 8, split_words=True) == ["abcdefgh", "ij"]
