"""The page in which a student solves a homework task with the mouse, and saves the run."""

from __future__ import annotations

import contextlib
import hashlib
import os
import urllib.parse
from collections.abc import Mapping, Sequence
from typing import Any

from electionlab._util.validation import path_of
from electionlab.classroom.grading import Task, tasks
from electionlab.classroom.playgrounds import playground_data, round_values, variants
from electionlab.classroom.submissions import ClassList, checked_seeds
from electionlab.debugger.page import page_of, write_page
from electionlab.protocols.catalog import WITH_WORKLOAD, Protocol, make_protocol


def write_homework(
    path: str | os.PathLike[str],
    task: Task | str | Sequence[Task | str] | None = None,
    *,
    seeds: Mapping[str, int] | str | os.PathLike[str] | None = None,
) -> dict[str, str]:
    """Writes a homework task as one HTML file, which needs neither a server nor Python.

    The page ticks off the task's goals with the judge of `grade`, and saves the student's run as a
    trace file. An existing file is replaced.

    Args:
        path: The HTML file.
        task: A task, the name of a built-in one, or a list of them from which the student chooses.
            The default is all built-in tasks.
        seeds: The seed of each student, as for `grade`. The page then gives each student her seed,
            and accepts no other. It holds the names only as hashes, so it does not list the class,
            but a reader can test whether a name is in it.

    Returns:
        Each student's link by name, relative to the page's folder. It is empty without ``seeds``.

    Raises:
        ValueError: A task does not exist, two have the same name, or the seeds are invalid.
        OSError: A file cannot be read or written.

    Example:
        >>> import electionlab as el, pathlib, tempfile
        >>> with tempfile.TemporaryDirectory() as folder:
        ...     page = pathlib.Path(folder, "week3.html")
        ...     el.classroom.write_homework(page, "failover", seeds={"ann": 101})
        {'ann': 'week3.html#task=failover&name=ann&seed=101'}
    """
    target = path_of("path", path)
    given: Sequence[Any] = task if isinstance(task, (list, tuple)) else [task]
    given = list(tasks) if task is None else given
    chosen = [one if isinstance(one, Task) else tasks[one] for one in given]
    names = [one.name for one in chosen]
    if not names or len(set(names)) < len(names):
        raise ValueError(f"task={names!r}: must be one task or more, with different names")
    students = {} if seeds is None else checked_seeds(seeds)
    data = {
        "tasks": [_playground_data(one) for one in chosen],
        "seeds": _hashed_seeds(students) or None,
    }
    write_page(target, page_of("Homework", [], data={"homework": data}))
    return {
        name: f"{urllib.parse.quote(target.name)}#"
        + urllib.parse.urlencode({"task": names[0], "name": name, "seed": seed})
        for name, seed in students.items()
    }


def _hashed_seeds(seeds: Mapping[str, int]) -> dict[str, str]:
    """Returns the seeds by the hash of each spelling that `grade` takes for exactly one student.

    ``seedOfStudent`` in web/homework.js looks them up.
    """
    known = ClassList(seeds)
    students = {f"name {name}": student for name, student in known._by_name.items()}
    for letters, (student, *namesakes) in known._by_letters.items():
        if not namesakes:
            students[f"letters {letters}"] = student
    # JavaScript would round a large seed if it were a number.
    return {
        hashlib.sha256(spelling.encode()).hexdigest(): str(seeds[student])
        for spelling, student in students.items()
    }


def _protocol_of(task: Task) -> Protocol:
    """Returns the task's protocol, with five nodes if the task allows it."""
    name, options, (low, high) = task.protocol, dict(task.options), task.nodes
    if task.resource is not None:
        name, options = WITH_WORKLOAD[name].name, {"fencing": task.resource} | options
    # Options such as `priorities` fit only one size, and a task checks them for its largest.
    with contextlib.suppress(ValueError):
        return make_protocol(name, min(max(low, 5), high), options)
    return make_protocol(name, high, options)


def _playground_data(task: Task) -> dict[str, Any]:
    """Returns the data of a playground that has only the controls which the task leaves free."""
    protocol, free = _protocol_of(task), list(task.free_options)
    data = playground_data(protocol, controls=["nodes", "timeout"])
    (described,) = data["protocols"]
    low, high = task.nodes
    described["sizes"] = {n: size for n, size in described["sizes"].items() if low <= n <= high}
    controls = ["nodes"] if len(described["sizes"]) > 1 else []
    if described["timeout"] and described["timeout"]["option"] in free:
        free.remove(described["timeout"]["option"])
        controls.append("timeout")
    else:
        described["timeout"] = described["initial"]["timeout"] = None
    if "mutations" in free:
        free.remove("mutations")
        controls.append("bugs")
        # The task allows every bug, and an example would give its solution away.
        about = next(one for one in protocol.about["options"] if one["name"] == "mutations")
        described["bugs"] = {bug: {} for bug in about["choices"]}
    if task.own_network:
        controls += ["delay", "loss"]
    menus = {name: values for name in free if len(values := _menu_values(protocol, name)) > 1}
    return data | {
        "title": "Homework",
        "controls": controls,
        "name": task.name,
        "assignment": task.title,
        "judged": task.goals_and_rules(),
        "menus": {
            name: {"values": v, "initial": protocol.options[name]} for name, v in menus.items()
        },
        "only_in_python": [name for name in free if name not in menus]
        + (["the machines"] if task.own_machines else []),
    }


def _menu_values(protocol: Protocol, name: str) -> list[Any]:
    """Returns the values that a menu offers for an option, or none if a menu does not suit it."""
    about = next(option for option in protocol.about["options"] if option["name"] == name)
    now = protocol.options[name]
    values = {"boolean": [False, True], "choice": about["choices"]}.get(about["type"], [])
    if about["type"].endswith("ms") and isinstance(now, float):
        values = round_values(now)
    return list(variants(protocol, None, name, values))
