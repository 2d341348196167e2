"""A program that misbehaves gets a clear error, and leaves no process behind."""

import contextlib
import json
import os
import pickle
import re
import signal
import subprocess
import sys
import time

import pytest

from electionlab._util import system
from electionlab.tools.test_raft import process as module
from electionlab.tools.test_raft.process import Process, ProgramError
from tests.support import ROOT

pytestmark = pytest.mark.needs("posix")

REQUEST = b'{"op":"timer"}'
PYTHON = [sys.executable, "-S", "-c"]


def shell(script, **limits):
    return Process(["sh", "-c", script], **limits)


def failure(process, request=REQUEST):
    with contextlib.closing(process), pytest.raises(ProgramError) as caught:
        process.ask(request)
    return caught.value


def assert_ended(pids):
    import psutil

    assert pids
    deadline = time.monotonic() + 20
    for pid in pids:
        with contextlib.suppress(psutil.NoSuchProcess):
            while psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
                assert time.monotonic() < deadline, f"process {pid} still runs"
                time.sleep(0.005)


def test_requests_and_answers_may_be_larger_than_a_pipe():
    with contextlib.closing(Process(["cat"])) as process:
        for size in (1, 1_000_000, 1):
            assert process.ask(b'{"a":"%b"}' % (b"x" * size)) == {"a": "x" * size}


def test_variables_are_added_to_the_environment(monkeypatch):
    monkeypatch.setenv("OLD", "1")
    script = r'read _; printf "{\"a\":[$OLD,$NEW]}\r\n"'
    with contextlib.closing(shell(script, env={"NEW": "2"})) as process:
        assert process.ask(REQUEST) == {"a": [1, 2]}


def test_debugging_output_is_limited_per_answer_and_not_in_total(monkeypatch):
    monkeypatch.setattr(module, "MAX_STDERR", 300_000)
    script = "while read _; do printf '%100000s\n' . >&2; echo {}; done"
    with contextlib.closing(shell(script)) as process:
        assert [process.ask(REQUEST) for _ in range(10)] == [{}] * 10


@pytest.mark.parametrize(
    ("script", "kind", "fact"),
    [
        ("exit 3", "crash", "code 3"),
        ("exit 0", "crash", "code 0"),
        ("kill -TERM $$", "crash", "SIGTERM"),
        ("sleep 60 & exit 4", "crash", "code 4"),
        ("printf '{\"ro'; exit 5", "crash", "code 5"),
        ("echo voted for 2; cat", "output", "voted for 2"),
        ("echo 17; cat", "output", "'17'"),
        ("echo; cat", "output", "''"),
        (r"printf '\377\033[2J\n'; cat", "output", r"\x1b[2J"),
        ("echo '{\"a\":NaN}'; cat", "output", "at 'NaN"),
        ("echo '{\"a\":1e999}'; cat", "output", "out of range"),
        (r"""printf '%s\n' '{"a":"\udc00"}'; cat""", "output", "surrogate"),
        ('echo \'{"a":' + "[[]," * 60 + "0" + "]" * 60 + "}'; cat", "output", "deeper"),
        ('echo \'{"a":' + "[" * 9999 + "'; cat", "output", "deeper"),
        ("yes {}", "output", "second line"),
        ("cat /dev/zero", "flood", "8 MB"),
        ("yes last words >&2", "flood", "32 MB"),
    ],
    ids=lambda value: value[:20],
)
def test_an_error_has_its_kind_the_request_and_the_stderr(script, kind, fact):
    error = failure(shell(f"read _; echo last words >&2; {script}"))
    sentence, _, stderr = str(error).partition("\n")
    assert error.kind == kind
    assert fact in sentence
    assert REQUEST.decode() in sentence
    assert "last words" in stderr
    assert sentence.isprintable()
    assert len(str(error)) < 2000


@pytest.mark.parametrize(
    ("script", "size"),
    [("sleep 60", 1), ("sleep 60", 1_000_000), ("while printf .; do sleep 0.01; done", 1)],
    ids=["silent", "never reads", "never ends its line"],
)
def test_a_hang_ends_at_the_time_limit(script, size):
    assert failure(shell(script, timeout_s=0.05), b"x" * size).kind == "hang"


def test_a_program_that_closes_its_output_and_lives_on_has_crashed(monkeypatch):
    monkeypatch.setattr(module, "_OVERDUE_MEMORY_CHECK_S", 0.002)
    assert failure(shell("exec >&-; sleep 60")).kind == "crash"


def test_a_late_extra_line_is_not_taken_for_the_next_answer(tmp_path):
    go, done = tmp_path / "go", tmp_path / "done"
    os.mkfifo(go)
    os.mkfifo(done)
    process = shell(f"read _; echo {{}}; cat '{go}'; echo '{{\"late\":1}}'; : > '{done}'; cat")
    assert process.ask(REQUEST) == {}
    go.write_text("")
    done.read_text()
    assert '{"late":1}' in str(failure(process))


def test_the_memory_of_a_child_counts():
    hog = "import time; data = b'x' * 80_000_000; time.sleep(60)"
    process = Process(["sh", "-c", '"$@"; true', "sh", *PYTHON, hog], memory_mb=50)
    assert failure(process).kind == "memory"


def test_the_memory_is_measured_although_every_answer_comes_at_once(monkeypatch):
    monkeypatch.setattr(module, "_ROUTINE_MEMORY_CHECK_S", 0)
    monkeypatch.setattr(system.ProcessFamily, "used_memory", lambda self: 2_000_000)
    assert failure(Process(["cat"], memory_mb=1)).kind == "memory"


def test_stderr_is_escaped_and_shows_the_cause_of_a_long_panic():
    script = r"(seq 100; printf 'panic: \033[2Jboom\n'; seq 200 300) >&2; exit 2"
    lines = [line.strip() for line in str(failure(shell(script))).splitlines()]
    assert lines[2:4] == [r"panic: \x1b[2Jboom", "200"]


def test_each_reason_not_to_start_has_its_own_message(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text, mode in [("a", "", 0o644), ("b", "#!/no/python\n", 0o755), ("c", "x", 0o755)]:
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(mode)
    reasons = set()
    for command in ("./missing", "./a", "./b", "./c", "c", ".", "a\0"):
        with pytest.raises(ProgramError) as caught:
            Process([command])
        assert caught.value.kind == "start"
        reasons.add(str(caught.value).partition(": ")[2])
    assert len(reasons) == 7


def test_windows_is_sent_to_wsl(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(system, "WINDOWS", True)
        with pytest.raises(ProgramError, match="WSL"):
            Process(["cat"])


def test_an_error_can_come_back_from_a_worker_process():
    error = pickle.loads(pickle.dumps(ProgramError("hang", "text")))
    assert (error.kind, str(error)) == ("hang", "text")


# --- nothing is left behind -----------------------------------------------------------------------

#: Answers once with the ids of itself, a child, an orphan and, if asked, a daemon. Then it hangs.
FAMILY = """
import os, signal, sys, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
read, write = os.pipe()
def start(*changes):
    if os.fork() == 0:
        for change in changes:
            change()
        os.write(write, b"%10d" % os.getpid())
        time.sleep(60)
        os._exit(0)
    return int(os.read(read, 10))
def orphan():
    if os.fork():
        os._exit(0)
input()
pids = [os.getpid(), start(), start(orphan)]
if sys.argv[1:]:
    pids.append(start(os.setsid, orphan, lambda: os.closerange(0, 3)))
print('{"pids":%s}' % pids, flush=True)
time.sleep(60)
"""


def test_close_ends_children_orphans_and_daemons_but_no_other_program():
    with contextlib.closing(Process([*PYTHON, FAMILY, "daemon"])) as process:
        pids = process.ask(REQUEST)["pids"]
        other = Process(["cat"])
    with contextlib.closing(other):
        assert_ended(pids)
        assert other.ask(b"{}") == {}


def test_close_ends_a_daemon_that_was_first_seen_when_another_program_ended():
    with contextlib.closing(Process([*PYTHON, FAMILY, "daemon"])) as process:
        pids = process.ask(REQUEST)["pids"]
        Process(["cat"]).close()
    assert_ended(pids)


def test_ctrl_c_ends_the_program(monkeypatch):
    with contextlib.closing(Process([*PYTHON, FAMILY])) as process:
        pids = process.ask(REQUEST)["pids"]
        monkeypatch.setattr(process, "_check_memory", lambda: signal.default_int_handler(2, None))
        with pytest.raises(KeyboardInterrupt):
            process.ask(REQUEST)
        assert_ended(pids)


def test_close_leaves_no_descriptor_and_no_zombie():
    import psutil

    lab = psutil.Process()
    before = lab.num_fds(), set(lab.children())
    process = Process(["cat"])
    process.close()
    process.close()
    assert lab.num_fds() <= before[0]
    assert set(lab.children()) <= before[1]


@pytest.mark.slow
def test_the_program_ends_when_the_lab_is_killed():
    command = [*PYTHON, FAMILY, *(["daemon"] if system.LINUX else [])]
    script = (
        "from electionlab.tools.test_raft.process import Process\n"
        f"process = Process({command!r})\n"
        "print(*process.ask(b'{}')['pids'], flush=True)\n"
        "process.ask(b'{}')"
    )
    with subprocess.Popen(
        [sys.executable, "-c", script], stdout=subprocess.PIPE, start_new_session=True
    ) as lab:
        pids = [int(pid) for pid in lab.stdout.readline().split()]
        os.killpg(lab.pid, signal.SIGKILL)
    assert_ended(pids)


def test_the_dialogue_in_the_reference_is_real():
    page = (ROOT / "docs/reference/line_protocol.md").read_text(encoding="utf-8")
    exchanges = re.findall(r"^> (.*?)^< (.*?)^(?=[>`])", page, re.MULTILINE | re.DOTALL)
    assert exchanges
    command = [sys.executable, ROOT / "tests/python/tools/test_raft/raft.py"]
    with contextlib.closing(Process(command)) as process:
        for request, shown in exchanges:
            answer = process.ask(request.replace("\n", "").encode())
            assert json.loads(shown).items() <= answer.items()
            assert answer.keys() & {"send", "store", "apply"} <= json.loads(shown).keys()
