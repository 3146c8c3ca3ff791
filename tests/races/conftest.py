import os

import pytest
import sdk
from disturbances import PAUSES, RESETS, Disturbance
from stage import Stage


def fails_on_the_reference(disturbance):
    """Whether Temporal's server breaks an invariant under this disturbance. README.md says how."""
    return disturbance.stall in (PAUSES, RESETS)


def pytest_itemcollected(item):
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    if "disturbance" in parameters and fails_on_the_reference(parameters["disturbance"]):
        item.add_marker(pytest.mark.ours)


@pytest.fixture
def disturbance():
    """For a test that takes none from the table."""
    return Disturbance()


@pytest.fixture
async def stage(disturbance, pytestconfig):
    """Its deadline ends a case that hangs. The signal of pytest-timeout would leave the SDK's workers unable to shut down."""
    assert "STEADFAST_ADDRESS" in os.environ, "this test needs a server: use `tests/run --server`"
    timeout = float(pytestconfig.getoption("timeout") or pytestconfig.getini("timeout"))
    stage = Stage(await sdk.connect(), disturbance, seconds=timeout * 2 / 3)
    yield stage
    await stage.terminate_open_workflows()
