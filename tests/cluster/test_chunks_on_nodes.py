"""A run with chunks moves between nodes, and each goes on where the last one has stopped."""

from conversation import answer, check_history, converse, schedule, stored_max
from scene import Scene, reset


def test_a_conversation_is_stored_once_over_a_kill_a_stop_and_a_reset(cluster):
    def stored():
        return int(cluster.sql("SELECT sum(length(bytes)) FROM steadfast.journal"))

    first, second = cluster.start(2)
    w = Scene(first.client())
    w.start()
    converse(w, range(4))
    schedule(w, 4)

    # One of the two has the run, so it moves at least once by a kill or a stop, and then again.
    first.child.kill()
    w.client = w.call = second.client()
    cluster.await_shares(64)
    answer(w, 4)
    converse(w, range(5, 8))
    schedule(w, 8)
    third = cluster.add()
    third.await_readiness()
    second.child.terminate()
    second.child.wait()
    w.client = w.call = third.client()
    w.signal()
    w.step()
    assert (base := stored()) < stored_max(9)

    cluster.add().await_readiness()
    cluster.await_shares(32, 32)
    run_id = reset(w, w.wait_for("WorkflowTaskCompleted", count=10).event_id)
    for call, node in enumerate(cluster.nodes[2:], 8):
        w.client = w.call = node.client()
        answer(w, call)
        schedule(w, call + 1)
        check_history(w, call + 2, run_id)
    assert stored() - base < stored_max(11)
