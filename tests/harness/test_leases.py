"""A fence is a missed window only after a measured stall that explains it. Any other fence fails the test."""

import signal
from contextlib import contextmanager

import pytest
from client import eventually
from leases import FENCE_DELAY, NODE_STALL, Silence
from windows import STALL_MAX, MissedWindow

FENCE = 1000
NO_STALL = "has lost its lease, and no stall of the machine explains that"


@pytest.mark.parametrize(
    ("silence", "seconds"),
    [
        pytest.param(Silence(FENCE - 3, FENCE - 1), 2, id="just before"),
        pytest.param(Silence(FENCE - 0.5, FENCE + 5), 0.5, id="mostly after"),
        pytest.param(Silence(FENCE + 1, FENCE + 5), 0, id="after"),
        pytest.param(Silence(FENCE - 10, FENCE - FENCE_DELAY - 1), 0, id="long before"),
        pytest.param(Silence(FENCE - 3, FENCE + STALL_MAX), 0, id="a hang"),
        pytest.param(Silence(FENCE - 3, FENCE, cpu_seconds=NODE_STALL), 0, id="own work"),
    ],
)
def test_only_a_stall_that_could_cause_the_fence_counts(silence, seconds):
    assert silence.stall_before(FENCE) == seconds


@contextmanager
def frozen(node):
    node.child.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.child.send_signal(signal.SIGCONT)


def await_fence(fencing):
    eventually(lambda: "a node has stopped committing" in fencing.log())


def test_a_fence_after_a_stall_is_a_missed_window(cluster, leases):
    stalling, fencing = cluster.start(2)
    stalled = f"port {stalling.cluster_port} has lost its lease, after it stalled for"
    with pytest.raises(MissedWindow, match=stalled), leases.same_members(), frozen(stalling):
        await_fence(fencing)
    with pytest.raises(MissedWindow, match=stalled):
        leases.check_no_fence()


def test_a_fence_without_a_stall_fails(cluster, leases):
    """A killed node refuses its probes at once, so it is fenced without a stall. A real stall makes this test begin again."""
    lost, fencing = cluster.start(2)
    with pytest.raises(pytest.fail.Exception, match=NO_STALL), leases.same_members():
        lost.child.kill()
        await_fence(fencing)
    with pytest.raises(pytest.fail.Exception, match=NO_STALL):
        leases.check_no_fence()
    leases.check_no_fence(but=[lost])


def test_the_stall_of_another_node_explains_no_fence(cluster, leases):
    lost, stalling, fencing = cluster.start(3)
    with frozen(stalling):
        lost.child.kill()
        eventually(lambda: fencing.log().count("a node has stopped committing") == 2)
    with pytest.raises(pytest.fail.Exception, match=f"port {lost.cluster_port} {NO_STALL}"):
        leases.check_no_fence()
