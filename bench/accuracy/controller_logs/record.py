"""Records what client-go logs when a controller loses its lease. Needs Go and a few minutes.

    python bench/accuracy/controller_logs/record.py

The recordings replace those in tests/data/controllers, and are named VERSION-FORMAT-FAULT.log.
"""

from __future__ import annotations

import json
import re
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
RECORDINGS = HERE.parents[2] / "tests/data/controllers"
#: Versions of client-go, each with the controller-runtime that was made for it.
VERSIONS = {"0.34.1": "0.22.1", "0.35.0": "0.23.0"}
FAULTS = ("slow", "refusing", "taken", "etcd", "forbidden", "brief", "stopped")
RUNS = {
    **{f"klog-{fault}": ["klog", fault, "one"] for fault in FAULTS},
    "klog-two": ["klog", "slow", "one", "two"],
    "json-slow": ["json", "slow", "one"],
    "json-taken": ["json", "taken", "one"],
    "console-refusing": ["console", "refusing", "one"],
}


def go(folder: Path, *arguments: str) -> bytes:
    """Runs the Go command, and returns what it printed."""
    return subprocess.run(["go", *arguments], cwd=folder, check=True, stdout=subprocess.PIPE).stdout


def build(folder: Path, version: str) -> Path:
    """Builds main.go with the unchanged package leaderelection of this version of client-go.

    The constructors of resourcelock are left out. They import the clients of all Kubernetes APIs,
    which take many minutes to compile.
    """
    found = json.loads(go(folder, "mod", "download", "-json", f"k8s.io/client-go@v{version}"))
    source = Path(found["Dir"], "tools/leaderelection")
    copy = folder / "client-go/tools/leaderelection"
    (copy / "resourcelock").mkdir(parents=True, exist_ok=True)
    for name in ("leaderelection.go", "metrics.go", "healthzadaptor.go"):
        (copy / name).write_bytes((source / name).read_bytes())
    text = (source / "resourcelock/interface.go").read_text()
    record, lock = (
        re.findall(rf"(?ms)^type {name} .*?^}}$", text)[0]
        for name in ("LeaderElectionRecord", "Interface")
    )
    (copy / "resourcelock/interface.go").write_text(
        'package resourcelock\nimport "context"\nimport v1 "k8s.io/api/coordination/v1"\n'
        f'import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"\n{record}\n{lock}\n'
    )
    (folder / "client-go/go.mod").write_bytes(Path(found["GoMod"]).read_bytes())
    (folder / "main.go").write_bytes((HERE / "main.go").read_bytes())
    (folder / "go.mod").write_text(
        f"module controller\ngo 1.25.0\nrequire k8s.io/client-go v{version}\n"
        f"require sigs.k8s.io/controller-runtime v{VERSIONS[version]}\n"
        "replace k8s.io/client-go => ./client-go\n"
    )
    go(folder, "build", "-mod=mod", "-trimpath", "-gcflags=all=-N -l", "-o", "controller")
    return folder / "controller"


def main() -> None:
    """Builds the program for each version, and makes all its runs at the same time."""
    RECORDINGS.mkdir(parents=True, exist_ok=True)
    for version in VERSIONS:
        with tempfile.TemporaryDirectory() as folder:
            program, running = build(Path(folder), version), []
            for name, arguments in RUNS.items():
                with (RECORDINGS / f"{version}-{name}.log").open("wb") as log:
                    running.append(subprocess.Popen([program, *arguments], stderr=log))
            if any([process.wait() for process in running]):  # noqa: C419
                raise SystemExit(f"A run of client-go {version} failed; see {RECORDINGS}.")


if __name__ == "__main__":
    main()
