"""Sliders that repeat an experiment in a notebook while the reader drags them."""

from __future__ import annotations

import html
import inspect
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.optional import or_plain_text, require
from electionlab._util.palette import ROLES

if TYPE_CHECKING:
    from ipywidgets import VBox


@explained
def sliders(experiment: Callable[..., Any], **values: Iterable[Any]) -> VBox:
    """Returns a notebook widget that runs an experiment again whenever a slider moves.

    Unlike with ``ipywidgets.interact``, an error in the first run fails the cell, the picture does
    not flicker, and the sentence still shows where Matplotlib is missing.

    Args:
        experiment: Takes one keyword argument for each slider, and returns a pair: a sentence with
            the result, and a function such as ``trace.plot_roles`` that draws it on the axes
            ``ax``. A slider starts at the default of its argument, or else at its first value.
        values: For each slider, the values that it offers.

    Raises:
        ValueError: The experiment lacks such an argument, a slider has no values, or a default is
            not among them.
        ModuleNotFoundError: The extra ``notebook`` is not installed.

    Example:
        ::

            def elect(nodes=3):
                cluster = el.Cluster(el.Raft(nodes), seed=1)
                return f"Node {cluster.run_until_leader().node} wins.", cluster.trace.plot_roles

            el.classroom.sliders(elect, nodes=range(1, 8))
    """
    require("ipywidgets")
    import ipywidgets

    arguments = inspect.signature(experiment).parameters
    controls = {}
    for name, offered in values.items():
        if name not in arguments:
            known = ", ".join(arguments) or "it has none"
            raise ValueError(f"{name}: must be an argument of the experiment ({known})")
        options, start = list(offered), arguments[name].default
        if not options:
            raise ValueError(f"{name}={offered!r}: must have at least one value")
        if start is inspect.Parameter.empty:
            start = options[0]
        if start not in options:
            raise ValueError(f"{name}={offered!r}: must contain the argument's default, {start!r}")
        controls[name] = ipywidgets.SelectionSlider(
            options=options,
            value=start,
            description=name,
            style={"description_width": "9em", "handle_color": ROLES["leader"].colour},
            layout={"width": "34em", "max_width": "98%"},
        )
    sentence, picture = ipywidgets.HTML(), ipywidgets.HTML()

    def run() -> None:
        said, draw = experiment(**{name: slider.value for name, slider in controls.items()})
        # Drawing takes longest, so it comes first, and the sentence never runs ahead of it.
        picture.value = _picture_html(draw) or "The picture needs Matplotlib."
        sentence.value = f"<b style='font-size:1.15em'>{html.escape(said)}</b>"

    def moved(_change: object) -> None:
        try:
            run()
        except Exception as error:
            # Jupyter would only log the error, and leave the old result beside the new values.
            sentence.value, picture.value = html.escape(f"{type(error).__name__}: {error}"), ""

    run()
    for slider in controls.values():
        slider.observe(moved, "value")
    return ipywidgets.VBox([*controls.values(), sentence, picture])


@or_plain_text
def _picture_html(draw: Callable[..., object]) -> str:
    from electionlab.plot.notebook import frame_html

    return frame_html(draw)
