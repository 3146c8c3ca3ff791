"""Large payloads are stored once for each run: over restarts, resets, a move to the cold store, and damage."""

import os
import sqlite3
from contextlib import closing

import commands as c
import history
import pytest
from client import eventually, refused
from cold import ColdServer
from conversation import (
    FIRST,
    answer,
    binary,
    check_history,
    converse,
    schedule,
    stored_max,
    text,
)
from scene import Scene, reset

NO_CACHE = ["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"]
LIMIT = ["--dynamic-config-value", "limit.historySize.error=2000000"]
ENVELOPE = "substr(bytes, 1, 7) = x'" + b"\0chunks".hex() + "'"


class Site:
    """A server on a file, and a workflow on it."""

    def __init__(self, folder):
        self.server = ColdServer(folder, *LIMIT, cold=False)
        self.scene = Scene(self.server.client)

    def start_again(self, *flags, cold=False):
        self.server = ColdServer(self.server.folder, *LIMIT, *flags, cold=cold, after=self.server)
        self.scene.client = self.scene.call = self.server.client

    def sql(self, statement):
        """Runs a statement while the server is stopped. Returns its first value."""
        self.server.stop()
        with closing(sqlite3.connect(self.server.store)) as database, database:
            row = database.execute(statement).fetchone()
        self.start_again()
        return row and row[0]

    def stored(self):
        return self.sql("SELECT sum(length(bytes)) FROM journal")


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    yield site
    site.server.kill()


def test_a_conversation_is_stored_once_over_kills_and_evictions(site):
    w = site.scene
    w.start(input=binary(text(0)))
    converse(w, range(8))
    schedule(w, 8)
    site.server.kill()
    site.start_again(*NO_CACHE)
    answer(w, 8)
    converse(w, range(9, 16))
    assert site.stored() < stored_max(16)
    events = check_history(w, 16)
    info = w.describe().workflow_execution_info
    assert w.status() == "RUNNING" and info.history_size_bytes == sum(it.ByteSize() for it in events)


def test_payloads_that_do_not_repeat_reach_the_limit(site):
    w = site.scene
    w.start()
    for _ in range(4):
        w.signal(input=binary(os.urandom(FIRST)))
    with refused("INVALID_ARGUMENT", "Workflow history size exceeds limit."):
        w.signal(input=binary(os.urandom(FIRST)))
    assert w.status() == "TERMINATED"


def test_signals_heartbeats_results_and_markers_share_their_chunks(site):
    w, data = site.scene, binary(text(0))
    w.begin(c.activity())
    task = w.poll_activity()
    w.heartbeat(task, details=data)
    w.signal()
    started = w.poll()
    w.signal(input=data)
    w.complete(started, c.command("record_marker", marker_name="m", details={"result": data}))
    site.server.kill()
    site.start_again()
    assert w.pending_activity().heartbeat_details.payloads[0].data == text(0)
    w.complete_activity(task, result=data)
    w.step()
    # The new run has no record of the heartbeat, which has all chunks.
    finish = w.wait_for("WorkflowTaskCompleted", count=3).event_id
    run_id = reset(w, finish)
    assert site.stored() < 2.2 * FIRST
    copied = [it.SerializeToString() for it in w.events(run_id) if it.ByteSize() > FIRST]
    assert [text(0) in it for it in copied] == [True] * 3


def reset_with_a_pending_activity(w, calls):
    """Returns the event to reset to."""
    w.start()
    converse(w, range(calls))
    schedule(w, calls)
    w.signal()
    w.step()
    return w.wait_for("WorkflowTaskCompleted", count=calls + 2).event_id


def test_a_reset_shares_stored_bytes_and_goes_on(site):
    w = site.scene
    run_id = reset(w, reset_with_a_pending_activity(w, 6))
    w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
    site.server.kill()
    site.start_again()
    answer(w, 6)
    converse(w, range(7, 10))
    assert site.stored() < stored_max(10)
    check_history(w, 10, run_id)


def test_a_cold_run_is_read_and_reset(site):
    w = site.scene
    finish = reset_with_a_pending_activity(w, 4)
    w.terminate()
    size = w.describe().workflow_execution_info.history_size_bytes
    site.server.stop()
    site.start_again(*NO_CACHE, cold=True)
    site.server.await_cold(1)
    assert w.describe().workflow_execution_info.history_size_bytes == size
    check_history(w, 5)
    run_id = reset(w, finish)
    answer(w, 4)
    check_history(w, 5, run_id)


def test_a_damaged_chunk_quarantines_only_its_run(site):
    w, other = site.scene, Scene(site.server.client)
    other.begin()
    w.start()
    converse(w, range(2))
    schedule(w, 2)
    damaged = "CAST(substr(bytes, 1, 1000) || zeroblob(8) || substr(bytes, 1009) AS BLOB)"
    site.sql(f"UPDATE journal SET bytes = {damaged} WHERE {ENVELOPE} AND length(bytes) > {FIRST}")
    with refused("FAILED_PRECONDITION"):
        w.signal()
    eventually(lambda: "the checksum of its envelope is wrong" in site.server.log())
    other.client = other.call = site.server.client
    other.signal()
    assert "WorkflowExecutionSignaled" in history.names(other.events())
    w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
    assert site.sql(f"SELECT count(*) FROM journal WHERE {ENVELOPE}") == 0
