"""What the comparisons with the reference share: the two servers, and the differences between their answers."""

import os
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from client import Client


def variable(name: str) -> str:
    if not os.environ.get(name):
        sys.exit(f"{name} is not set: run this program with `tests/run --server --reference python {sys.argv[0]}`")
    return os.environ[name]


def addresses() -> tuple[str, str]:
    """The gRPC addresses of the reference and of Steadfast."""
    return variable("REFERENCE_ADDRESS"), variable("STEADFAST_ADDRESS")


def comparable(version: str) -> list[int]:
    """A version without its last part: [1, 32] for `1.32.0`."""
    return [int(number) for number in version.split(".")[:2]]


def version(address: str) -> list[int]:
    return comparable(Client(address)("GetSystemInfo").server_version)


def differences(reference: Any, ours: Any, path: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Yields the differences between two comparable values: (path, reference's value, Steadfast's value)."""
    if isinstance(reference, dict) and isinstance(ours, dict):
        for key in sorted(reference.keys() | ours.keys()):
            yield from differences(reference.get(key), ours.get(key), f"{path}.{key}")
    elif isinstance(reference, list | tuple) and isinstance(ours, list | tuple):
        for index in range(max(len(reference), len(ours))):
            theirs, mine = (side[index] if index < len(side) else None for side in (reference, ours))
            yield from differences(theirs, mine, f"{path}.{index}")
    elif reference != ours:
        yield path, reference, ours


def reason(path: str, reference: Any, ours: Any, known: Iterable[tuple[str, str, str, str]]) -> str | None:
    """The reason for a difference, or None if it is not on purpose."""
    for where, theirs, mine, why in known:
        if re.fullmatch(where, path) and re.fullmatch(theirs, repr(reference), re.DOTALL) and re.fullmatch(mine, repr(ours), re.DOTALL):
            return why
    return None
