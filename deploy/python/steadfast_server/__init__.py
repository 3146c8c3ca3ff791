"""Finds the Steadfast server that this package has installed."""

from importlib.metadata import files
from pathlib import Path

__all__ = ["binary_path"]


def binary_path() -> str:
    """The absolute path of the program `steadfast`. It need not be on the PATH."""
    # `pip install --target` puts it here, and records another place.
    places = [Path(__file__).parent.parent / "bin" / "steadfast"]
    places += [Path(file.locate()) for file in files("steadfast-server") or [] if file.name == "steadfast"]
    for place in places:
        if place.is_file():
            return str(place.resolve())
    raise FileNotFoundError("the program steadfast is missing: install steadfast-server again")
