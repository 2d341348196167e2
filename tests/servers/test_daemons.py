"""Runs real Celery and gunicorn under `electionlab lead`, and stops or kills them during work."""

from __future__ import annotations

import contextlib
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from bench.servers.harness.processes import Processes
from tests.servers.helpers import is_running, keys_below, single_etcd
from tests.waiting import DEADLINE_S, wait_until

pytestmark = pytest.mark.not_in_ci

#: Each copy has a folder of its own. Its work is a child process that waits for the file "go".
APP = """
import subprocess
from celery import Celery

celery = Celery(broker="redis://127.0.0.1:{port}")
celery.conf.beat_schedule = dict(work=dict(task="app.work", schedule=1))

@celery.task
def work():
    subprocess.run("touch began; until [ -e go ]; do sleep 0.05; done", shell=True, check=True)
    open("finished", "w").close()

def web(environ, start_response):
    work()
    start_response("200 OK", [])
    return []
"""
#: The arguments of each daemon, and what it logs when it begins to stop.
DAEMONS = {
    "celery": ("-A app worker -B --concurrency=1", "Warm shutdown"),
    "gunicorn": ("app:web --workers=2 --timeout=0 --bind=127.0.0.1:{port}", "signal: term"),
}


@contextlib.contextmanager
def copy_in(folder: Path, etcd: str, daemon: str, port: int) -> Iterator[subprocess.Popen[bytes]]:
    folder.mkdir()
    (folder / "app.py").write_text(APP.format(port=port))
    command = [sys.executable, "-m", "electionlab", "lead", "--etcd", etcd, "/daemon", "--"]
    command += [sys.executable, "-um", daemon, *DAEMONS[daemon][0].format(port=port).split()]
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process,
    ):
        try:
            yield process
        finally:
            process.kill()
            print((folder / "log").read_text())


def send_request(port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as link:
        link.sendall(b"GET / HTTP/1.0\r\n\r\n")
        return True
    return False


@pytest.mark.parametrize("end", ["stopped", "killed"])
@pytest.mark.parametrize("daemon", DAEMONS)
def test_a_daemon_finishes_its_work_unless_it_is_killed_and_then_the_standby_works(
    daemon: str, end: str, tmp_path: Path
) -> None:
    def wait_for_work(folder: Path) -> None:
        if daemon == "gunicorn":
            wait_until(lambda: send_request(port), "it listens")
        wait_until((folder / "began").exists, f"the {folder.name} copy works")

    first, second = tmp_path / "first", tmp_path / "second"
    with single_etcd() as cluster, Processes() as processes, contextlib.ExitStack() as copies:
        [etcd], [port] = cluster.endpoints, processes.reserve_ports(1)
        if daemon == "celery":
            options = ["--bind", "127.0.0.1", "--port", str(port), "--save", ""]
            processes.start("redis", ["redis-server", *options])
        leader = copies.enter_context(copy_in(first, etcd, daemon, port))
        wait_for_work(first)
        copies.enter_context(copy_in(second, etcd, daemon, port))
        wait_until(lambda: keys_below(etcd, "/daemon")[1:], "the standby waits")
        [watchdog] = psutil.Process(leader.pid).children()
        [program], job = watchdog.children(), watchdog.children(recursive=True)

        if end == "killed":
            program.kill()
        else:
            leader.terminate()
            wait_until(lambda: DAEMONS[daemon][1] in (first / "log").read_text(), "it is stopping")
            assert len(keys_below(etcd, "/daemon")) == 2
            (first / "go").touch()

        assert leader.wait(DEADLINE_S) == (137 if end == "killed" else 143)
        assert (first / "finished").exists() == (end == "stopped")
        assert not any(is_running(process.pid) for process in job)
        wait_for_work(second)
