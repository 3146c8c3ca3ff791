"""Finds the Steadfast server that this package has installed."""

import sys
from contextlib import suppress
from importlib.metadata import PackageNotFoundError, files
from pathlib import Path

__all__ = ["binary_path"]


def binary_path() -> str:
    """The absolute path of the program `steadfast`. It need not be on the PATH."""
    name = "steadfast.exe" if sys.platform == "win32" else "steadfast"
    # `pip install --target` puts it here, and records another place.
    places = [Path(__file__).parent.parent / "bin" / name]
    # Bundles often leave the metadata out.
    with suppress(PackageNotFoundError):
        places += [Path(file.locate()) for file in files("steadfast-server") or [] if file.name == name]
    for place in places:
        if place.is_file():
            return str(place.resolve())
    raise FileNotFoundError("the program steadfast is missing: install steadfast-server again")
