"""Builds a solution of the Raft lab in MIT's course 6.5840 (formerly 6.824) as a node's program.

The raft package and the packages that it imports are copied, and compiled with the adapter in
course_adapter/. The layouts of 2020 to 2026 work, with or without a go.mod.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from electionlab._util.untrusted import shown
from electionlab.tools.test_raft import course_probe, golang
from electionlab.tools.test_raft.golang import cache_folder
from electionlab.tools.test_raft.process import Limits, ProgramError, require_processes

_ADAPTER = Path(__file__).with_name("course_adapter")
#: The first build also compiles Go's standard library, which takes about 20 CPU seconds.
_BUILD_TIMEOUT_S = 600.0
_ENV = {"GOMAXPROCS": "1"}
_MAKE_FUNCTION = re.compile(r"^func Make\(\s*\w+\s+\[\]\*labrpc\.ClientEnd", re.M)
#: The course's tester has files in the raft package whose names do not end in _test.go.
_TESTER_TYPE = re.compile(r"^type (config|Test|rfsrv|Rfproxy) struct", re.M)
_TESTER_FILES = ("config.go", "test.go", "server.go", "proxy.go")
_IMPORT_BLOCK = re.compile(r'^import\s*(\((?://.*|[^)])*\)|.*")', re.M)
_IMPORT_PATH = re.compile(r'//.*|/\*(?s:.*?)\*/|"([^"\n]+)"')
#: The packages of the course that the adapter replaces.
_STAND_INS = {"labrpc": "labrpc/labrpc.go", "tester1": "tester/tester.go"}

#: Changes to Go's runtime as (file, text, replacement). They exist only in an overlay of the build.
_RUNTIME_PATCHES = (
    # For synctest, waiting for a mutex or for a global channel is not being idle, so time would
    # stand still for ever if a solution slept with its mutex held.
    ("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
     "{} waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, "
     "waitReasonSyncRWMutexRLock: true, waitReasonChanReceive: true, waitReasonChanSend: true, "
     "waitReasonSelect: true, waitReasonSyncWaitGroupWait: true,"),
    # The real time must not decide who runs next: no preemption, and no hurry for a mutex.
    ("runtime/proc.go", 'const haveSysmon = GOARCH != "wasm"', "const haveSysmon = false"),
    ("runtime/sema.go", "func internal_sync_nanotime() int64 {",
     "{} if b := getg().bubble; b != nil { return b.now };"),
    # Nor would time pass if a goroutine polled under a mutex and never slept.
    ("runtime/proc.go", "func execute(gp *g, inheritTime bool) {", "{} labLocks = 0;"),
    ("sync/runtime.go", 'import "unsafe"', "{}; func labLocking()"),
    ("sync/mutex.go", "func (m *Mutex) Lock() {", "{} labLocking();"),
    ("sync/rwmutex.go", "func (rw *RWMutex) RLock() {", "{} labLocking();"),
    # Everything random follows from the seed, and so does the time that initializers see.
    ("runtime/select.go", "cheaprandn(uint32(norder + 1))",
     "labNext(&labOrders) % uint64(norder+1)"),
    ("runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(labNext(&labOrders))"),
    ("runtime/time.go", "return time_now()",
     "return 946684800 - int64(labSeed>>4), int32(labSeed&15), 0"),
    ("runtime/rand.go", "func rand() uint64 {",
     "{} if labSeed != 0 { return labNext(&labDraws) };"),
    ("runtime/rand.go", "func maps_rand() uint64 {", "{} if labSeed != 0 { return labSeed };"),
    ("runtime/alg.go", "key[i] = bootstrapRand()",
     "key[i] = uint64(i+1) * 0x9e3779b97f4a7c15"),
)  # fmt: skip


class Built(NamedTuple):
    """A solution that is ready to run.

    Attributes:
        command: The program and its arguments, for `Program`.
        env: The environment variables that it needs.
        notes: Sentences for the user, such as which fields of the messages were not understood.
        restarts: Whether to test restarts, which is pointless if the solution persists nothing.
        gap: Why a part of the solution cannot be tested, or "".
    """

    command: list[str]
    env: dict[str, str]
    notes: list[str]
    restarts: bool
    gap: str = ""


def build(folder: str | os.PathLike[str], limits: Limits | None = None) -> Built:
    """Builds a solution with the adapter, unless it is cached. The folder is only read.

    Args:
        folder: The repository, its folder src, or the raft package.
        limits: The limits for the first run, which learns what the messages mean.

    Raises:
        ValueError: The folder holds no raft package of the course, or several.
        NotInstalledError: Go is missing or too old.
        ProgramError: The solution does not compile, or it misbehaves as soon as it runs.
    """
    require_processes()
    files = _module_files(_find_package(Path(folder)))
    go, version = golang.compiler()
    ours = [Path(__file__), Path(course_probe.__file__), *sorted(_ADAPTER.rglob("*.go"))]
    inputs = repr([version, sorted(files.items()), [_read(file) for file in ours]])
    home = cache_folder() / "course" / hashlib.sha256(inputs.encode()).hexdigest()[:16]
    program, settings = home / "node", home / "settings.json"
    if not (program.exists() and settings.exists()):
        home.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=home) as name:
            scratch = Path(name)
            for path, text in files.items():
                _write(scratch / "module" / path, text)
            notes = _compile(go, scratch, scratch / program.name)
            draft = _write(scratch / settings.name, '{"probe": true}')
            learned = course_probe.learn(
                [str(scratch / program.name), str(draft)], _ENV, limits or Limits()
            )
            _write(draft, json.dumps({**learned, "notes": notes + learned["notes"]}))
            (scratch / program.name).replace(program)
            draft.replace(settings)
    learned = json.loads(_read(settings))
    return Built(
        [str(program), str(settings)],
        dict(_ENV),
        learned["notes"],
        learned["restarts"],
        learned["gap"],
    )


def _read(file: Path) -> str:
    return file.read_text("utf-8-sig", "surrogateescape")


def _write(file: Path, text: str) -> Path:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, "utf-8", "surrogateescape")
    return file


def _sources(package: Path) -> dict[str, str]:
    """Returns the texts of a package's Go files by name, without the tests and the tester."""
    files = (file for file in sorted(package.glob("[!._]*.go")) if file.is_file())
    texts = {file.name: _read(file) for file in files if not file.name.endswith("_test.go")}
    tester = [name for name in _TESTER_FILES if _TESTER_TYPE.search(texts.get(name, ""))]
    return {name: text for name, text in texts.items() if name not in tester}


def _find_package(folder: Path) -> Path:
    if not folder.is_dir():
        raise ValueError(f"folder={str(folder)!r}: must be a folder with a solution of the course")
    found = []
    for parent, children, _ in os.walk(folder):
        children[:] = sorted(child for child in children if not child.startswith("."))
        if any(_MAKE_FUNCTION.search(text) for text in _sources(Path(parent)).values()):
            found.append(Path(parent))
            children.clear()
    if not found:
        raise ValueError(
            f"folder={str(folder)!r}: must contain the course's raft package, but no Go file in it "
            "has `func Make(peers []*labrpc.ClientEnd, ...)`"
        )
    if len(found) > 1:
        raise ValueError(
            f"folder={str(folder)!r}: contains {len(found)} raft packages, so name one of them: "
            + ", ".join(map(str, found))
        )
    return found[0].resolve()


def _module_files(package: Path) -> dict[str, str]:
    """Returns the files of a Go module with the solution and the adapter."""
    root = next((up for up in (package, *package.parents) if (up / "go.mod").is_file()), None)
    is_module = root is not None
    if root is None:
        # Without a go.mod, Go compiles with the semantics of version 1.21.
        root, files = package.parent, {"go.mod": "module course\ngo 1.21\n"}
    else:
        files = {file.name: _read(file) for file in root.glob("go.[ms][ou][dm]")}
    named = re.search(r'^module\s+"?([^\s"]+)', files["go.mod"], re.M)
    module = named[1] if named else "course"
    queue = [package]

    def inside(folder: Path, *more: str) -> str:
        return "/".join((*folder.relative_to(root).parts, *more))

    def imported(folder: Path) -> str:
        return f"{module}/{inside(folder)}".rstrip("/")

    def relocate(match: re.Match[str]) -> str:
        """Queues an imported package if it is the student's, and returns its path in the copy."""
        path = match[1] or ""
        name = path.rpartition("/")[2]
        if name in _STAND_INS:
            files[f"electionlab/{name}/{name}.go"] = _read(_ADAPTER / _STAND_INS[name])
            return f'"{module}/electionlab/{name}"'
        if path.startswith(f"{module}/"):
            local = root / path.removeprefix(f"{module}/")
        elif name and not is_module and (package.parent / name).is_dir():
            local = package.parent / name
        else:
            return match[0]
        if local not in queue and ".." not in local.parts:
            queue.append(local)
        return f'"{imported(local)}"'

    labrpc = f"{module}/electionlab/labrpc"
    for folder in queue:
        for name, text in _sources(folder).items():
            copy = _IMPORT_BLOCK.sub(lambda block: _IMPORT_PATH.sub(relocate, block[0]), text)
            # On the line of the package clause, so that the compiler's line numbers stay right.
            first = rf'\g<0>; import _ "{labrpc}"'
            files[inside(folder, name)] = re.sub(r"(?m)^package \w+", first, copy, count=1)
    for file in (_ADAPTER / "node").glob("*.go"):
        text = _read(file).replace('"LABRPC"', f'"{labrpc}"')
        files[f"electionlab/{file.name}"] = text.replace('"SOLUTION"', f'"{imported(package)}"')
    return files


def _compile(go: str, scratch: Path, program: Path) -> list[str]:
    """Compiles the module in ``scratch``, and returns notes for the user."""
    library = Path(_run_go(go, scratch, "env", "GOROOT").strip(), "src")
    overlay = {str(library / "runtime/electionlab.go"): str(_ADAPTER / "runtime/electionlab.go")}
    notes = set()
    for name, old, new in _RUNTIME_PATCHES:
        text = _read(Path(overlay.get(str(library / name), library / name)))
        if old not in text:
            notes.add(
                "This version of Go is newer than the adapter, so runs may not repeat exactly, and "
                "a solution that sleeps with its mutex held may hang. Go 1.26 is known to work."
            )
        changed = text.replace(old, new.replace("{}", old))
        overlay[str(library / name)] = str(_write(scratch / "library" / name, changed))
    listing = _write(scratch / "overlay.json", json.dumps({"Replace": overlay}))
    options = ("-mod=mod", "-trimpath", "-buildvcs=false", f"-overlay={listing}", f"-o={program}")
    _run_go(go, scratch / "module", "build", *options, *golang.FAST_BUILD, "./electionlab")
    return list(notes)


def _run_go(go: str, folder: Path, *arguments: str) -> str:
    try:
        done = subprocess.run(
            [go, *arguments],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={"GOGC": "400", **os.environ, **golang.SETTINGS, "GO111MODULE": "on"},
            encoding="utf-8",
            errors="replace",
            timeout=_BUILD_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        text = f"Go did not finish building the solution within {_BUILD_TIMEOUT_S:g} s"
        raise ProgramError("build", text) from None
    if done.returncode:
        text = "the solution does not compile (without its tests and the course's tester)"
        lines = (shown(line.expandtabs(4), 300) for line in done.stderr.splitlines()[-40:])
        raise ProgramError("build", "\n  ".join([text, *lines]))
    return done.stdout
