"""What all pytest suites have in common: which tests run on the reference, and the names of parametrized tests."""

import os

import pytest

pytest_plugins = ["needs"]


def pytest_collection_modifyitems(config, items):
    """With the reference, skips tests that start Steadfast servers, and tests of features that it does not have."""
    if not os.environ.get("WIRE_REFERENCE"):
        return
    marks = ("own_server", "ours")
    ours = [item for item in items if any(item.get_closest_marker(mark) for mark in marks)]
    items[:] = [item for item in items if item not in ours]
    config.hook.pytest_deselected(items=ours)


def pytest_runtest_setup(item):
    """Without an address, these tests would write to the server on the default port, which may be the user's own."""
    if item.nodeid.startswith(("wire/", "sdk/")) and "STEADFAST_ADDRESS" not in os.environ:
        pytest.fail("this test needs a server: use `tests/run --server`, or set STEADFAST_ADDRESS", pytrace=False)


def pytest_make_parametrize_id(config, val, argname):
    """Gives short names to tests with long texts and commands as parameters."""
    if isinstance(val, str) and len(val) > 40:
        return argname
    if isinstance(val, dict) and "command_type" in val:
        return str(val["command_type"]).removeprefix("COMMAND_TYPE_")
    return None
