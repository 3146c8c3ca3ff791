"""Each module has a ring of its own, and only one ring runs at a time."""

import os
import sys
from pathlib import Path

import pytest
from cassandra_ring import Ring

HERE = Path(__file__).resolve().parent
sys.path.extend(str(HERE.parent / folder) for folder in ("operations", "promises"))


def pytest_itemcollected(item):
    """A case may have to install Cassandra, and to start several JVMs."""
    item.add_marker(pytest.mark.timeout(1200))


@pytest.fixture(scope="module")
def module_ring():
    with Ring() as ring:
        yield ring


@pytest.fixture
def ring(module_ring):
    """Replicas that a case may harm. Those that an earlier case has left dead or frozen run again."""
    module_ring.restart(*(number for number, it in module_ring.replicas.items() if it.is_frozen or not it.child))
    return module_ring


@pytest.fixture(scope="module")
def hosts(request):
    """The addresses of replicas that a case must not harm."""
    return os.environ.get("STEADFAST_TEST_CASSANDRA") or request.getfixturevalue("module_ring").addresses()
