"""Runs the code of the guide "A leader for my service", as the page prints it, on real servers."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from bench.servers.harness.processes import Processes
from electionlab.client import EtcdElection, UnavailableError, ZooKeeperElection
from tests.servers.helpers import is_running, single_etcd
from tests.support import ROOT
from tests.waiting import DEADLINE_S, ctrl_c_raises, wait_until

PAGE = (ROOT / "docs/guides/leader_for_my_service.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(?:py|sh|text)\b[^\n]*\n(.*?)^```$", PAGE, re.M | re.S)
PATH = "/jobs/backup"


def block(text: str, endpoint: str = "") -> str:
    """The one block of the page that contains this text, with the address of the test's server."""
    [code] = [code for code in BLOCKS if text in code]
    return re.sub(r"127\.0\.0\.1:\d+", endpoint, code)


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with single_etcd() as cluster:
        yield cluster.endpoints[0]


@pytest.fixture
def etcd(server: str) -> str:
    """The address of an etcd without the keys that killed copies have left."""
    subprocess.run(["etcdctl", "--endpoints", server, "del", "--prefix", "/"], check=True)
    return server


class Terminals:
    """Three copies of service.py."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.copies: dict[str, subprocess.Popen[bytes]] = {}

    def output(self, name: str) -> str:
        return (self.folder / name).read_text(encoding="utf-8")

    def wait_for(self, name: str, pattern: str) -> None:
        wait_until(lambda: re.search(pattern, self.output(name), re.S), f"{name} logs {pattern!r}")

    def leader(self, after: tuple[int, str] = (0, "")) -> tuple[int, str]:
        """Waits until another copy leads with a higher token, and returns its token and name."""

        def newest() -> tuple[int, str] | None:
            found = [
                (int(token), name)
                for name in self.copies
                for token in re.findall(r"started leading with token (\d+)\n", self.output(name))
            ]
            return max((f for f in found if f[0] > after[0] and f[1] != after[1]), default=None)

        return wait_until(newest, f"another copy leads after {after}")


@contextlib.contextmanager
def three_terminals(folder: Path, code: str) -> Iterator[Terminals]:
    (folder / "service.py").write_text(code, encoding="utf-8")
    terminals = Terminals(folder)
    with contextlib.ExitStack() as stack, ctrl_c_raises():
        for name in "abc":
            with (folder / name).open("wb") as log:
                copy = subprocess.Popen([sys.executable, folder / "service.py", name], stderr=log)
            terminals.copies[name] = stack.enter_context(copy)
            stack.callback(copy.kill)
        for name in "abc":
            terminals.wait_for(name, "is waiting")
        yield terminals


def stop(terminals: Terminals, leader: tuple[int, str], how: signal.Signals) -> None:
    copy = terminals.copies[leader[1]]
    copy.send_signal(how)
    assert copy.wait(DEADLINE_S) == 0
    assert "stopped leading (resigned)" in terminals.output(leader[1])
    assert "Traceback" not in terminals.output(leader[1])


def test_the_service_hands_over_after_a_deletion_ctrl_c_and_kill(etcd: str, tmp_path: Path) -> None:
    # No lease expires during this test, so each handover is due to what the reader did.
    code = block("default_int_handler", etcd).replace("ttl_s=10", "ttl_s=600")
    with three_terminals(tmp_path, code) as terminals:
        first = terminals.leader()
        terminals.wait_for(first[1], f"working with token {first[0]}")
        environment = {**os.environ, "ETCDCTL_ENDPOINTS": etcd}
        subprocess.run(["sh", "-c", block("etcdctl del")], env=environment, check=True)
        terminals.wait_for(first[1], r"stopped leading \(deleted\).*is waiting")
        second = terminals.leader(after=first)
        terminals.wait_for(second[1], "working")
        stop(terminals, second, signal.SIGINT)
        third = terminals.leader(after=second)
        terminals.wait_for(third[1], f"working with token {third[0]}")
        stop(terminals, third, signal.SIGTERM)
        terminals.leader(after=third)


def test_the_command_deletes_the_oldest_key_even_if_its_name_comes_last(etcd: str) -> None:
    # Without an explicit order, etcd applies the limit before it sorts.
    environment = {**os.environ, "ETCDCTL_ENDPOINTS": etcd}
    script = [f"etcdctl put {PATH}/{name} ''" for name in "cab"]
    script += [block("etcdctl del"), f"etcdctl get --prefix {PATH} --keys-only"]
    output = subprocess.check_output(["sh", "-ec", "\n".join(script)], env=environment, text=True)
    assert re.findall(f"{PATH}/(.)", output) == ["a", "b"]


def test_the_service_hands_over_after_a_pause_and_a_crash(etcd: str, tmp_path: Path) -> None:
    code = block("default_int_handler", etcd).replace("ttl_s=10", "ttl_s=1")
    with three_terminals(tmp_path, code) as terminals:
        first = terminals.leader()
        terminals.copies[first[1]].send_signal(signal.SIGSTOP)
        second = terminals.leader(after=first)
        terminals.copies[first[1]].send_signal(signal.SIGCONT)
        terminals.wait_for(first[1], r"stopped leading \(expired\).*is waiting")
        terminals.copies[second[1]].kill()
        terminals.leader(after=second)


@contextlib.contextmanager
def shell_in(folder: Path) -> Iterator[Callable[[str], None]]:
    """Yields a function that types into a shell. Its jobs die with it, even if pytest is killed."""
    with subprocess.Popen(
        ["bash"], stdin=subprocess.PIPE, cwd=folder, text=True, start_new_session=True
    ) as shell:

        def type_in(commands: str) -> None:
            print(commands, file=shell.stdin, flush=True)

        type_in("trap 'kill -KILL 0' EXIT")
        yield type_in


def answers(election: EtcdElection | ZooKeeperElection) -> bool:
    with contextlib.suppress(UnavailableError), election:
        return election.leader() is None
    return False


@pytest.mark.parametrize(
    ("kind", "command", "default_ports"),
    [(EtcdElection, "etcd --data-dir", "2379 2380"), (ZooKeeperElection, "zoo.cfg", "2181")],
    ids=["etcd", "zookeeper"],
)
def test_the_commands_start_a_server_on_which_the_service_elects_a_leader(
    kind: type[EtcdElection | ZooKeeperElection], command: str, default_ports: str, tmp_path: Path
) -> None:
    with Processes() as processes, shell_in(tmp_path) as type_in:
        # Only the ports differ from the page, because this machine may run such a server already.
        [commands] = [code for code in BLOCKS if command in code]
        ports = processes.reserve_ports(len(default_ports.split()))
        for default, port in zip(default_ports.split(), ports, strict=True):
            commands = re.sub(rf"\b{default}\b", str(port), commands)
        type_in(f"{commands}echo $! > pid")
        endpoint = f"127.0.0.1:{ports[0]}"
        wait_until(lambda: answers(kind(endpoint, PATH)), "the server answers")
        pid = int((tmp_path / "pid").read_text())
        sockets = psutil.Process(pid).net_connections()
        listening = {each.laddr for each in sockets if each.status == psutil.CONN_LISTEN}
        assert {(ip.removeprefix("::ffff:"), port) for ip, port in listening} == {
            ("127.0.0.1", port) for port in ports
        }

        [line] = re.findall("election = .*\n", block(f"client.{kind.__name__}", endpoint))
        code = re.sub("election = .*\n", line, block("default_int_handler"))
        with three_terminals(tmp_path, code.replace("ttl_s=10", "ttl_s=4")) as terminals:
            first = terminals.leader()
            terminals.wait_for(first[1], f"working with token {first[0]}")
            stop(terminals, first, signal.SIGINT)
            second = terminals.leader(after=first)
            type_in("kill -STOP %1")
            terminals.wait_for(second[1], r"stopped leading \(expired\)")
            type_in("kill -CONT %1")
            terminals.leader(after=(second[0], ""))
        type_in("kill %1")
        wait_until(lambda: not is_running(pid), "the server has stopped")


def test_each_leader_continues_from_the_guarded_write_of_the_last(etcd: str) -> None:
    with EtcdElection(etcd, PATH) as election:
        for _ in range(2):
            exec(block("leadership.put"), {"election": election})
        assert election.get("/progress/backup") == b"2"


def test_the_command_gives_its_program_the_token(etcd: str) -> None:
    line = f"{sys.executable} -m " + block("my token is", etcd)
    assert re.fullmatch(r"my token is \d+\n", subprocess.check_output(line, shell=True, text=True))


def test_the_crontab_line_runs_a_short_job_on_one_of_three_copies(
    etcd: str, tmp_path: Path
) -> None:
    line = block("--min-hold", etcd).split(maxsplit=5)[5]
    line = line.replace("/opt/venv/bin/", f"exec {sys.executable} -m ")
    line = line.replace("/opt/backup.sh", "sh -c 'sleep 0.2; echo ran >> runs'")
    with contextlib.ExitStack() as stack:
        copies = []
        for _ in range(3):
            copies.append(stack.enter_context(subprocess.Popen(line, shell=True, cwd=tmp_path)))
            stack.callback(copies[-1].terminate)
            time.sleep(1)
        wait_until(lambda: [copy.poll() for copy in copies].count(None) < 2, "two have ended")
        assert [copy.returncode for copy in copies].count(123) == 2
        wait_until((tmp_path / "runs").exists, "the job has run")
    assert (tmp_path / "runs").read_text() == "ran\n"
    assert (
        subprocess.call(line.replace("--min-hold 30", "--min-hold 1"), shell=True, cwd=tmp_path)
        == 0
    )


#: The reader's step. It fails first in each process, and lasts while the file "slow" exists.
STEP = """
import asyncio, os, pathlib, time
errors = [OSError("the database restarts")]
def step(fencing_token):
    if errors:
        raise errors.pop()
    os.write(2, b"begin %d %d\\n" % (os.getpid(), fencing_token))
    while pathlib.Path(__file__).with_name("slow").exists():
        yield 0.02
    os.write(2, b"end %d %d\\n" % (os.getpid(), fencing_token))
"""
BLOCKING_STEP = f"""{STEP}
def do_one_step(fencing_token):
    for pause_s in step(fencing_token):
        time.sleep(pause_s)
"""
ASYNC_STEP = f"""{STEP}
errors.append(asyncio.CancelledError())
async def do_one_step(fencing_token):
    for pause_s in step(fencing_token):
        await asyncio.sleep(pause_s)
"""
CLOSE_AT_SIGTERM = "import signal\nsignal.signal(signal.SIGTERM, lambda *_: election.close())\n"
GUNICORN = "-m gunicorn -c python:app --workers=2 --bind=127.0.0.1:0 --graceful-timeout=600"
#: The arguments of Python, the reader's own code, and the blocks of the page that follow it.
RECIPES = {
    "first loop": ("-m app", BLOCKING_STEP + CLOSE_AT_SIGTERM, ["host-a"]),
    "FastAPI": (
        "-m uvicorn app:app --workers=2 --port=0 --timeout-worker-healthcheck=600",
        ASYNC_STEP,
        ["async def serve", "lifespan"],
    ),
    "gunicorn": (
        f"{GUNICORN} --preload wsgiref.simple_server:demo_app",
        BLOCKING_STEP + "errors.append(SystemExit())\n",
        ["post_worker_init"],
    ),
    "UvicornWorker": (
        f"{GUNICORN} -k uvicorn_worker.UvicornWorker starlette.applications:Starlette()",
        BLOCKING_STEP,
        ["post_worker_init"],
    ),
}


@pytest.mark.parametrize("recipe", RECIPES)
def test_a_recipe_survives_a_late_server_and_failed_steps_and_finishes_its_last_step(
    recipe: str, tmp_path: Path
) -> None:
    arguments, own_code, blocks = RECIPES[recipe]
    with single_etcd() as cluster, Processes() as processes:
        cluster.crash(1)
        endpoint = cluster.endpoints[0]
        (tmp_path / "app.py").write_text(own_code + "".join(block(b, endpoint) for b in blocks))
        (tmp_path / "slow").touch()
        environment = {**os.environ, "HOME": str(tmp_path), "PYTHONPATH": str(tmp_path)}
        service = processes.start("app", [sys.executable, *arguments.split()], env=environment)
        log = processes.log("app").read_text

        def steps() -> list[tuple[str, str, str]]:
            return re.findall(r"(begin|end) (\d+) (\d+)\n", log())

        wait_until(lambda: "UnavailableError" in log(), "the late server is logged")
        cluster.restart(1)
        [(_, pid, token)] = wait_until(steps, "a step begins")
        assert "OSError: the database restarts" in log()
        errors = log().count("Traceback")
        with EtcdElection(endpoint, PATH) as onlooker:
            os.kill(service, signal.SIGTERM)
            time.sleep(1.5)
            assert onlooker.leader().token == int(token)
            (tmp_path / "slow").unlink()
            wait_until(lambda: not is_running(service), "the service has stopped")
            assert onlooker.leader() is None
        assert steps()[1] == ("end", pid, token)
        assert log().count("Traceback") == errors


def test_a_cancelled_task_leaves_the_queue_whether_it_waits_or_leads(etcd: str) -> None:
    def keys() -> int:
        command = ["etcdctl", "--endpoints", etcd, "get", "--prefix", "--keys-only", PATH]
        return len(subprocess.run(command, capture_output=True, check=True).stdout.split())

    async def main(first: EtcdElection, second: EtcdElection) -> None:
        tokens: asyncio.Queue[int] = asyncio.Queue()
        names: dict[str, Any] = {"do_one_step": lambda fencing_token: tokens.put(fencing_token)}
        exec(block("async def serve"), names)
        leader = asyncio.create_task(names["serve"](first))
        token = await asyncio.wait_for(tokens.get(), DEADLINE_S)
        assert first.leader() == (first.name, token)
        waiter = asyncio.create_task(names["serve"](second))
        await asyncio.to_thread(wait_until, lambda: keys() == 2, "the second task has joined")
        for task, left in ((waiter, 1), (leader, 0)):
            task.cancel()
            await asyncio.wait([task], timeout=DEADLINE_S)
            assert task.cancelled()
            assert keys() == left

    async def closing_afterwards() -> None:
        # Otherwise a failure would leave a thread for which asyncio.run waits forever.
        with EtcdElection(etcd, PATH, ttl_s=600) as one, EtcdElection(etcd, PATH, ttl_s=600) as two:
            await main(one, two)

    asyncio.run(closing_afterwards())
