"""A pytest plugin for tests that must act before a short timeout, which no busy machine can promise.

A test that chooses the timeout takes it from the fixture `short`. If the server fixes the time, the test names it with the mark
`timed(seconds)`. Such a test is repeated if it fails after this time, and `short` grows. A failure before this time stands.
"""

import time

import pytest
from _pytest.runner import runtestprotocol
from client import PATIENCE

# The value of `short` in each attempt.
_SHORT = (1, 4, 16)
_short = pytest.StashKey[int]()


@pytest.fixture
def short(request):
    """The seconds of a timeout that the test waits for, and before which it has something to do."""
    return request.node.stash[_short]


def pytest_runtest_protocol(item, nextitem):
    mark = item.get_closest_marker("timed")
    if not mark and "short" not in item.fixturenames:
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    # pytest-timeout interrupts a test only once, so no attempt may begin after that.
    end = time.monotonic() + 3 * PATIENCE
    for seconds in _SHORT:
        item.stash[_short] = seconds
        reports = runtestprotocol(item, log=False, nextitem=nextitem)
        limit = seconds if "short" in item.fixturenames else mark.args[0]
        late = [it for it in reports if it.when == "call" and it.failed and it.duration >= limit]
        if not late or seconds == _SHORT[-1] or time.monotonic() > end:
            break
        why = late[0].longrepr.reprcrash.message if hasattr(late[0].longrepr, "reprcrash") else late[0].longrepr
        item.warn(pytest.PytestWarning(f"repeated, because it may have missed its timeout of {limit} s: {why}"))
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True
