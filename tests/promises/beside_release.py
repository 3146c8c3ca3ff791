"""Today's program beside the released one in STEADFAST_RELEASED. `run` only collects this file if it is named (README.md)."""

import os
import subprocess

import commands
import pytest
from client import PATIENCE, values_of
from kinds import Workflows
from members import patiently
from stores import serving, steadfast, stop
from test_formats import LARGE, File, Schema, create_stream, served_by, start_large

RELEASED = os.environ["STEADFAST_RELEASED"]


@pytest.fixture
def released(monkeypatch):
    """Calls a function that starts a server, with the released program."""

    def call(start):
        with monkeypatch.context() as patch:
            patch.setenv("STEADFAST_BINARY", RELEASED)
            return start()

    return call


def refusal(*arguments):
    done = subprocess.run([RELEASED, *arguments], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1, done
    return done.stderr


@pytest.mark.parametrize("first_use", [create_stream, start_large])
@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_a_rollback_is_possible_until_the_first_stream_or_chunk(kind, first_use, released, postgres, tmp_path):
    store = File(tmp_path / "a.db") if kind == "sqlite" else Schema(postgres)

    def finish_the_work():
        with serving(*store.flags) as server:
            Workflows(server).scene("small").step(commands.complete())
            stop(server)

    with serving(*store.flags) as server:
        Workflows(server).scene("small").start()
        stop(server)
    released(finish_the_work)
    with serving(*store.flags) as server:
        assert Workflows(server).scene("small").status() == "COMPLETED"
        first_use(server)
    said = refusal("dev", "--port", "0", "--http-port", "0", "--headless", *store.flags)
    assert f"version {store.raised}, but this" in said and "knows only up to" in said
    steadfast("export", *store.flags, tmp_path / "export")
    assert "the export has format 3" in refusal("import", tmp_path / "export", "-f", tmp_path / "b.db")


def test_a_rolling_upgrade_writes_no_stream_and_no_chunk_until_the_old_node_is_gone(cluster, released):
    old = released(cluster.add)
    old.await_readiness()
    new, store = cluster.add(), Schema(cluster.postgres, cluster.database)
    new.await_readiness()
    cluster.await_shares(32, 32)
    ids = [f"large-{number}" for number in range(8)]
    for number, workflow_id in enumerate(ids):
        start_large(served_by([old, new][number % 2]), workflow_id)
    reply = create_stream(served_by(new))
    assert reply.status == 503 and "finish the upgrade" in reply.text
    assert (store.format(), store.envelopes()) == (store.plain, 0)

    old.child.terminate()
    old.child.wait()
    patiently(lambda: create_stream(served_by(new)).status in (200, 201))
    for workflow_id in ids:
        scene = Workflows(served_by(new)).scene(workflow_id)
        scene.step(commands.complete(LARGE))
        first, *_, last = scene.events()
        assert values_of(first.workflow_execution_started_event_attributes.input) == [LARGE]
        assert values_of(last.workflow_execution_completed_event_attributes.result) == [LARGE]
    assert (store.format(), store.envelopes()) == (store.raised, len(ids))
    old.start()
    assert old.child.wait(PATIENCE) == 1 and "the tables have version 5" in old.log()
