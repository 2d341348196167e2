"""The shortcut that decides which keywords a block of a log is searched for."""

from electionlab.tools.logs.formats import FORMATS
from electionlab.tools.logs.lines import outline


def test_an_outline_never_hides_a_keyword():
    for keyword in (word.encode() for form in FORMATS for word in form.rules):
        for line in (b"%s\n", b"8e9f%s17\r\n", b"\xff\r\0%s"):
            assert outline(keyword) in outline(b"another line\n" * 2 + line % keyword)


def test_lines_that_differ_only_in_numbers_and_ids_are_searched_once():
    lines = [b"12:00:%02d lost peer %x\n" % (n % 60, n**5) for n in range(1000)]
    assert outline(b"".join(lines)) == outline(lines[0])
