"""Saves figures to files."""

from __future__ import annotations

import os
from pathlib import Path

import matplotlib.pyplot as plt
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from electionlab._util.files import replacing


def save(drawing: Axes | Figure, path: str | os.PathLike[str], *, dpi: float = 144.0) -> Path:
    """Writes a figure to a file and closes it.

    Args:
        drawing: A figure, or any axes of one.
        path: The file to write. Its extension selects the format: .png, .svg or .pdf.
        dpi: The resolution of raster formats.

    Returns:
        The path.

    Raises:
        ValueError: The extension is unknown, or the axes belong to no figure.
        OSError: The file cannot be written.
    """
    target = Path(path)
    figure = drawing if isinstance(drawing, Figure) else drawing.get_figure(root=True)
    if figure is None:
        raise ValueError("drawing: these axes belong to no figure")
    try:
        known = figure.canvas.get_supported_filetypes()
        if target.suffix[1:].lower() not in known:
            raise ValueError(
                f"path={str(target)!r}: must end in one of {', '.join('.' + k for k in known)}"
            )
        with replacing(target) as part:
            figure.savefig(part, dpi=dpi)
    finally:
        plt.close(figure)
    return target
