"""Checks that optional libraries are installed."""

import importlib


def require(library: str, advice: str = "") -> None:
    """Checks that an optional library can be imported. Call it before the import statement.

    Raises:
        ModuleNotFoundError: The library is not installed. The message says how to get it, and
            ends with ``advice``.
    """
    try:
        importlib.import_module(library)
    except ModuleNotFoundError as error:
        if error.name != library:
            raise
        message = f"this needs {library}: pip install {library}\n{advice}".strip()
        raise ModuleNotFoundError(message, name=library) from None
