"""The scripts in dev/. Stand-ins for `uname` and others imitate a Mac and Windows."""

from __future__ import annotations

import os
import re
import runpy
import shutil
import subprocess
import sys
import zipfile
from collections import Counter
from pathlib import Path, PurePosixPath

import pytest

from electionlab.cli.sweep import read_toml
from tests.waiting import DEADLINE_S

ROOT = Path(__file__).resolve().parents[2]
BASH = shutil.which("bash") or "bash"
#: All that the scripts find on the PATH, so there is no Python, compiler or apt-get.
TOOLS = "awk cat cksum dirname find grep mkdir perl rm sed sort tee"


class Machine:
    """A copy of the scripts, and a PATH that has only basic tools and stand-ins."""

    def __init__(self, folder: Path) -> None:
        self.home = folder
        self.checkout = folder / "my checkout"
        shutil.copytree(ROOT / "dev", self.checkout / "dev")
        shutil.copy(ROOT / "pyproject.toml", self.checkout)
        (folder / "bin").mkdir()
        for tool in TOOLS.split():
            (folder / "bin" / tool).symlink_to(shutil.which(tool) or tool)

    def stand_in(self, name: str, script: str, folder: str = "bin") -> Path:
        program = self.home / folder / name
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
        program.chmod(0o755)
        return program

    def bash(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        env = {"PATH": str(self.home / "bin"), "HOME": str(self.home)}
        return subprocess.run(
            [BASH, *arguments], cwd=self.checkout, env=env, capture_output=True, text=True
        )


@pytest.fixture
def mac(tmp_path: Path) -> Machine:
    machine = Machine(tmp_path)
    machine.stand_in("uname", "echo Darwin")
    return machine


@pytest.mark.parametrize("script", ["dev/demo.sh", "dev/test.sh"])
def test_a_fresh_mac_is_told_how_to_get_a_compiler_and_python(mac: Machine, script: str) -> None:
    result = mac.bash(script)
    assert result.returncode == 1
    assert result.stderr.split("\n")[1:] == [
        "  xcode-select --install",
        "  brew install python",
        "",
    ]


@pytest.mark.parametrize(
    ("options", "folder"),
    [("", "my checkout/out"), ("--seed 3 --out 'a b'", "a b"), ("--out=a/b", "a/b")],
)
def test_the_demo_names_its_page_before_it_needs_a_compiler(
    mac: Machine, options: str, folder: str
) -> None:
    (mac.checkout / "python").symlink_to(ROOT / "python")
    mac.stand_in("python3", f'exec "{sys.executable}" "$@"')
    mac.stand_in("python", "", "my checkout/.venv/bin")  # saves the time to make an environment
    mac.stand_in("activate", "VIRTUAL_ENV=.venv", "my checkout/.venv/bin")
    result = mac.bash("-c", f'cd ..; "$BASH" "my checkout/dev/demo.sh" {options}')
    page = (mac.home / folder / "play.html").resolve()
    assert page.is_file()
    assert page.as_uri() in result.stdout
    assert "xcode-select" in result.stderr


def test_without_python_the_demo_writes_its_page_once_python_is_installed(mac: Machine) -> None:
    (mac.checkout / "python").symlink_to(ROOT / "python")
    mac.stand_in("python", f'exec "{sys.executable}" "$@"', "installed/bin")
    with (mac.checkout / "dev/setup.sh").open("a", encoding="utf-8") as setup:
        setup.write("setup_system() { venv=$HOME/installed; }\nsetup_build() { exit; }\n")
    assert mac.bash("dev/demo.sh").stderr == ""
    assert (mac.checkout / "out/play.html").is_file()


@pytest.mark.parametrize(("option", "code"), [("--help", 0), ("--out", 1)])
def test_the_demo_explains_its_options_without_installing(
    mac: Machine, option: str, code: int
) -> None:
    result = mac.bash("dev/demo.sh", option)
    assert result.returncode == code
    assert "--out" in result.stdout + result.stderr


def test_a_read_only_clone_names_a_command_that_makes_a_usable_copy(mac: Machine) -> None:
    for tool in ("cp", "chmod"):
        mac.stand_in(tool, f'exec "{shutil.which(tool)}" "$@"')
    mac.checkout.chmod(0o555)
    if os.access(mac.checkout, os.W_OK):
        pytest.skip("root can write everywhere")
    advice = mac.bash("dev/demo.sh").stderr.splitlines()[-1]
    assert "xcode-select" in mac.bash("-c", f'{advice} && "$BASH" dev/demo.sh').stderr


def test_the_recorded_run_of_the_demo_is_fresh() -> None:
    generator = runpy.run_path(str(ROOT / "dev/generate/demo_run.py"))
    assert generator["is_fresh"](), "run bash dev/generate.sh"


def test_homebrew_and_chrome_are_found_on_a_mac(mac: Machine) -> None:
    mac.stand_in("brew", "echo /opt/homebrew")
    chrome = mac.stand_in("Google Chrome", "", "Applications/Google Chrome.app/Contents/MacOS")
    result = mac.bash("-c", '. dev/setup.sh; runs_chromium; echo "$CMAKE_PREFIX_PATH:$CHROMIUM"')
    prefix, found = result.stdout.rstrip().split(":")[-2:]
    assert prefix == "/opt/homebrew"
    assert found in (str(chrome), f"/{chrome.relative_to(mac.home)}")  # a real Mac may have one


@pytest.mark.parametrize("group", ["instructions", "servers", "windows"])
def test_a_mac_refuses_a_group_that_needs_linux(mac: Machine, group: str) -> None:
    result = mac.bash("dev/test.sh", "lint", group)
    assert result.returncode == 1
    assert f"{group} needs Linux" in result.stderr


def test_full_on_a_mac_runs_the_other_groups_and_names_those_that_need_linux(mac: Machine) -> None:
    script = mac.checkout / "dev/test.sh"
    text = script.read_text(encoding="utf-8")
    names = ["setup_build", *re.findall(r"(?m)^(group_\w+)\(\)", text)]
    empty = "".join(f"{name}() {{ :; }}\n" for name in names)
    script.write_text(text.replace("\nsetup_build\n", f"\njobs=2\n{empty}"), encoding="utf-8")
    result = mac.bash("dev/test.sh", "full")
    assert (result.returncode, result.stderr) == (0, "")
    passed = re.findall(r"(?m)^passed: (\w+)", result.stdout)
    (refused,) = re.findall(r"need Linux: (.*)", result.stdout)
    assert {"seeds", "browser"} <= set(passed)
    assert {"instructions", "servers"} <= set(refused.split()) - set(passed)


@pytest.mark.parametrize("system", ["MINGW64_NT-10.0-22631", "MSYS_NT-10.0", "CYGWIN_NT-10.0"])
def test_git_bash_is_sent_to_wsl_or_a_wheel(tmp_path: Path, system: str) -> None:
    windows = Machine(tmp_path)
    windows.stand_in("uname", f"echo {system}")
    result = windows.bash("dev/demo.sh")
    assert result.returncode == 1
    assert "WSL" in result.stderr
    assert "wheel" in result.stderr


@pytest.mark.parametrize("command", ["dev/demo.sh", "dev/setup.sh", "dev/test.sh servers"])
def test_scripts_with_windows_line_endings_repair_themselves(mac: Machine, command: str) -> None:
    expected = mac.bash(*command.split())
    scripts = {path: path.read_bytes() for path in mac.checkout.rglob("*.sh")}
    for path, content in scripts.items():
        path.write_bytes(content.replace(b"\n", b"\r\n"))
    result = mac.bash(*command.split())
    assert (result.returncode, result.stderr) == (expected.returncode, expected.stderr)
    assert {path: path.read_bytes() for path in scripts} == scripts


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("int main() { return undeclared; }", "undeclared"),
        ("int undefined(); int main() { return undefined(); }", "undefined()"),
        ("#warning new\nint main() {}", None),
    ],
)
def test_a_build_shows_its_steps_and_if_it_fails_the_error_and_the_log(
    tmp_path: Path, source: str, error: str | None
) -> None:
    checkout = Machine(tmp_path).checkout
    (checkout / "main.cpp").write_text(source, encoding="utf-8")
    (checkout / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.22)\nproject(p CXX)\nadd_executable(p main.cpp)",
        encoding="utf-8",
    )
    script = ". dev/setup.sh; cmake -GNinja -B b; with_progress p cmake --build b"
    result = subprocess.run([BASH, "-c", script], cwd=checkout, capture_output=True, text=True)
    log = checkout / "build/logs/build-p.log"
    assert "of 2 steps, done: 1" in result.stdout
    assert "main.cpp" in log.read_text(encoding="utf-8")
    if error:
        assert result.returncode == 1
        assert error in result.stderr
        assert str(log) in result.stderr
    else:
        assert (result.returncode, result.stderr) == (0, "")


def test_git_for_windows_checks_files_out_with_unix_line_endings(tmp_path: Path) -> None:
    def git(*arguments: str) -> None:
        env = {"PATH": os.environ["PATH"]}
        command = ["git", "-c", "core.autocrlf=true", *arguments]
        subprocess.run(command, cwd=tmp_path, env=env, check=True, capture_output=True)

    files = [ROOT / ".gitattributes", ROOT / "dev/demo.sh", ROOT / "tests/golden/engine.txt"]
    for file in files:
        shutil.copy(file, tmp_path)
    git("init")
    git("add", ".")
    git("checkout-index", "--all", "--prefix=clone/")
    for file in files:
        assert b"\r" not in (tmp_path / "clone" / file.name).read_bytes(), file


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="only git knows which files are tracked")
def test_windows_and_macos_can_store_every_tracked_file() -> None:
    files = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")[:-1]
    paths = {path for file in map(PurePosixPath, files) for path in (file, *file.parents[:-1])}
    illegal = re.compile(r'(?i)[<>:"\\|?*\x00-\x1f]|[ .]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)')
    assert [path for path in paths if illegal.search(path.name)] == []
    # Windows allows 259 characters, and the folder of the checkout needs some of them.
    assert [file for file in files if len(file) > 160] == []
    spellings = Counter(str(path).casefold() for path in paths)
    assert [name for name, count in spellings.items() if count > 1] == []


# --- What people bring along. These tests use a real Python, but no network. ---------------------

BASE_PYTHON = os.path.realpath(sys.executable)


def setup(checkout: Path, commands: str, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs functions of dev/setup.sh. pip finds only the files beside the checkout."""
    env = {"PATH": os.environ["PATH"], "PYTHON": BASE_PYTHON, "PIP_NO_INDEX": "1", "PIP_USER": "1"}
    return subprocess.run(
        [BASH, "-c", f". dev/setup.sh; apt_install() {{ exit 9; }}; {commands}"],
        cwd=checkout,
        env=env | {"PIP_FIND_LINKS": str(checkout.parent)} | variables,
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A checkout whose .venv has no pip, as one from uv, but a module of the user's."""
    checkout = Machine(tmp_path).checkout
    subprocess.run([BASE_PYTHON, "-m", "venv", "--without-pip", checkout / ".venv"], check=True)
    (next(checkout.glob(".venv/lib/*/site-packages")) / "mine.py").touch()
    return checkout


def test_a_venv_without_pip_gets_it_and_keeps_its_packages(checkout: Path) -> None:
    done = setup(checkout, "setup_system; .venv/bin/pip --version; python -c 'import mine'")
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("how", ["mv", "cp -a"])
def test_the_venv_of_another_folder_is_set_aside_and_named(checkout: Path, how: str) -> None:
    moved = checkout.with_name("Bob's R&D (1)")
    subprocess.run([*how.split(), checkout, moved], check=True)
    done = setup(moved, "setup_system; setup_system; .venv/bin/pip --version")
    assert f"from {moved}" in done.stdout, done.stderr
    (old,) = moved.glob(".venv?*")
    assert old.name in done.stdout
    assert list(old.rglob("mine.py"))


@pytest.mark.needs("linux")
def test_two_scripts_may_start_at_once(checkout: Path) -> None:
    shutil.rmtree(checkout / ".venv")
    done = setup(checkout, "locked setup_system & sleep 0.5; locked setup_system; wait $!")
    assert (done.returncode, done.stdout.count(".venv")) == (0, 1), done.stderr


def test_a_pin_without_a_wheel_stops_only_ci_and_is_never_compiled(checkout: Path) -> None:
    with zipfile.ZipFile(checkout.with_name("numpy-1-py3-none-any.whl"), "w") as wheel:
        wheel.writestr(
            "numpy-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: numpy\nVersion: 1"
        )
        wheel.writestr("numpy-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true")
        wheel.writestr("numpy-1.dist-info/RECORD", "")
    checkout.with_name("numpy-2.tar.gz").touch()
    (checkout / "dev/constraints.txt").write_text("numpy==2", encoding="utf-8")
    commands = "setup_system; pip_install numpy; pip freeze"
    assert setup(checkout, commands, ELECTIONLAB_STRICT_PINS="ON").returncode == 1
    assert "tar.gz" not in (checkout / "build/logs/pip.log").read_text(encoding="utf-8")
    *_, notice, installed = setup(checkout, commands).stdout.splitlines()
    assert "pinned" in notice
    assert installed == "numpy==1"


def test_missing_libraries_end_the_build_at_once(checkout: Path) -> None:
    done = setup(checkout, "setup_system; update_package() { sleep 1000; }; setup_package")
    assert done.returncode == 1
    assert "No matching distribution" in done.stderr


def test_a_failed_build_in_the_background_ends_the_script(checkout: Path) -> None:
    done = setup(checkout, "locked install_while true fail broken; echo goes on")
    assert (done.returncode, done.stdout) == (1, "error: broken\n")


def test_the_scripts_read_the_same_requirements_as_a_toml_parser(checkout: Path) -> None:
    commands = 'mkdir build; pip_install() { cat "$2"; }; install_list requires; setup_dependencies'
    project = read_toml(ROOT / "pyproject.toml")
    expected = project["build-system"]["requires"] + project["project"]["dependencies"]
    assert setup(checkout, commands).stdout.splitlines() == expected


@pytest.mark.parametrize("name", ["CS [2026]", "a:b", "a;b", "$5"])
def test_a_path_that_the_tools_cannot_handle_is_refused_first(checkout: Path, name: str) -> None:
    done = setup(checkout.rename(checkout.with_name(name)), "true")
    assert done.returncode == 1
    assert name in done.stderr


@pytest.mark.parametrize("command", ["dev/demo.sh --help", "dev/test.sh misspelt"])
def test_a_script_may_be_started_with_sh(checkout: Path, command: str) -> None:
    sh, bash = (setup(checkout, f"{shell} {command} 2>&1").stdout for shell in ("sh", "bash"))
    assert sh == bash


def test_ctrl_c_is_not_taken_for_a_missing_pin(checkout: Path) -> None:
    pip = "run_pip() { sh -c 'sleep 0.2; kill -INT $PPID; exit 1'; }"
    done = setup(checkout, f"{pip}; locked pip_install numpy")
    assert (done.returncode, done.stdout.count("\n")) == (130, 1)
