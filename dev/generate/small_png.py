"""Writes small PNG files, and keeps the old file if its picture has not changed.

Git stores every version of an image in full, so all generators of committed images use this module.
"""

from __future__ import annotations

import io
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from PIL import Image, ImageChops, ImageFilter
from PIL.PngImagePlugin import PngInfo

#: How far a colour channel (0 to 255) may be off in an unchanged picture. An exact comparison would
#: not do, because even an invisible difference can lead to another palette.
PIXEL_TOLERANCE = 16
#: The same for the mean of 7 x 7 pixels, because the eye notices a fainter change in an area.
AREA_TOLERANCE = 4


def encode(picture: Image.Image | bytes, earlier: Iterable[bytes] = (), comment: str = "") -> bytes:
    """Returns an opaque picture as a PNG file with at most 256 colours.

    Args:
        picture: An image, or the contents of an image file.
        earlier: PNG files. If one has a palette, this picture and this comment, it is the result.
        comment: A text that the file stores under the key "Comment".
    """
    if isinstance(picture, bytes):
        picture = Image.open(io.BytesIO(picture))
    exact = picture.convert("RGB")
    # Pillow's default method discolours thin lines and colour bars. This one keeps rare colours,
    # and k-means then restores the frequent ones, such as the white of the background.
    small = exact.quantize(256, Image.Quantize.MAXCOVERAGE, kmeans=1)
    for png in earlier:
        old = Image.open(io.BytesIO(png))
        alike = (old.mode, old.size, old.info.get("Comment", "")) == ("P", exact.size, comment)
        if alike and _is_as_good(old, small, exact):
            return png
    file, info = io.BytesIO(), PngInfo()
    if comment:
        info.add_text("Comment", comment)
    small.save(file, "png", optimize=True, pnginfo=info)
    return file.getvalue()


def _is_as_good(old: Image.Image, new: Image.Image, exact: Image.Image) -> bool:
    """Whether ``old`` is everywhere about as close to the exact picture as ``new`` is."""
    old_error, new_error = (ImageChops.difference(x.convert("RGB"), exact) for x in (old, new))
    excess = ImageChops.subtract(old_error, new_error)
    return (
        max(excess.tobytes()) <= PIXEL_TOLERANCE
        and max(excess.filter(ImageFilter.BoxBlur(3)).tobytes()) <= AREA_TOLERANCE
    )


def write(picture: Image.Image | bytes, path: Path, comment: str = "") -> None:
    """Writes a picture, unless the file already shows it."""
    if path.suffix != ".png":
        raise ValueError(f"path={str(path)!r}: must end in .png")
    earlier = [path.read_bytes()] if path.exists() else []
    png = encode(picture, earlier, comment)
    if png not in earlier:
        path.write_bytes(png)
    verdict = "unchanged" if png in earlier else "written"
    print(f"{path.name}: {verdict}, {len(png) / 1000:.0f} kB", flush=True)


def write_figure(drawing: Any, path: Path, comment: str = "", **options: Any) -> None:
    """Writes and closes a figure, or the figure of some axes. The options go to ``savefig``."""
    import matplotlib.pyplot as plt

    figure, file = drawing.get_figure(root=True), io.BytesIO()
    figure.savefig(file, format="png", **options)
    plt.close(figure)
    write(file.getvalue(), path, comment)
