"""Upgrades and rollbacks with the released programs themselves."""

import signal
import subprocess

import cold
import commands
import pytest
from build_release import released_program
from client import PATIENCE, values_of
from kinds import KINDS, Archives, Audit, NexusOperations, Recurring, Workflows
from members import patiently
from own_server import binary
from stores import serving, steadfast, stop, without_new_fields
from test_formats import LARGE, File, Schema, create_stream, served_by, start_large

# The timeout leaves out the fixtures, which may have to build a program.
pytestmark = [pytest.mark.nightly, pytest.mark.timeout(300, func_only=True)]

# For each release, the work that it has. Archives and the audit log need flags, and are no executions.
WORK = {
    commit: [kind for kind in KINDS.values() if kind not in (Archives, Audit, *lacking)]
    for commit, lacking in [("c2c4fa9a", [Recurring]), ("b91c58c1", [])]
}


class Release:
    def __init__(self, commit):
        self.program = str(released_program(commit))
        self.work = WORK.get(commit)

    def call(self, start):
        """Calls a function that starts a server, with the released program."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("STEADFAST_BINARY", self.program)
            return start()

    def refusal(self, *arguments):
        done = subprocess.run([self.program, *arguments], capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 1, done
        return done.stderr


@pytest.fixture
def before_streams():
    return Release("30b8f571")


@pytest.fixture(params=WORK)
def release(request):
    return Release(request.param)


def write(server, release):
    for kind in release.work:
        kind(server).write()


def read(server, release):
    return {kind.__name__: kind(server).read() for kind in release.work}


def finish(server, release):
    for kind in release.work:
        kind(server).finish()


@pytest.mark.parametrize("first_use", [create_stream, start_large])
@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_a_rollback_is_possible_until_the_first_stream_or_chunk(kind, first_use, before_streams, postgres, tmp_path):
    store = File(tmp_path / "a.db") if kind == "sqlite" else Schema(postgres)

    def finish_the_work():
        with serving(*store.flags) as server:
            Workflows(server).scene("small").step(commands.complete())
            stop(server)

    with serving(*store.flags) as server:
        Workflows(server).scene("small").start()
        stop(server)
    before_streams.call(finish_the_work)
    with serving(*store.flags) as server:
        assert Workflows(server).scene("small").status() == "COMPLETED"
        first_use(server)
    said = before_streams.refusal("dev", "--port", "0", "--http-port", "0", "--headless", *store.flags)
    assert f"version {store.raised}, but this" in said and "knows only up to" in said
    steadfast("export", *store.flags, tmp_path / "export")
    assert "the export has format 3" in before_streams.refusal("import", tmp_path / "export", "-f", tmp_path / "b.db")


def test_a_rolling_upgrade_writes_no_stream_and_no_chunk_until_the_old_node_is_gone(cluster, before_streams):
    old = before_streams.call(cluster.add)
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


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_a_release_ends_the_work_of_todays_program(kind, release, postgres, tmp_path):
    store = File(tmp_path / "a.db") if kind == "sqlite" else Schema(postgres)
    flags = [*store.flags, *cold.cold_flags(tmp_path / "bucket")]
    with serving(*flags) as server:
        write(server, release)
        closed = server.client("CountWorkflowExecutions", query="ExecutionStatus != 'Running'").count
        patiently(lambda: cold.cold_runs(store.place) >= closed)
        answers = read(server, release)
        stop(server)

    def finish_the_work():
        with serving(*flags) as server:
            released = read(server, release)
            assert without_new_fields(answers, released) == released
            finish(server, release)

    release.call(finish_the_work)


def test_work_outlasts_a_rolling_upgrade_from_a_release_and_its_rollback(cluster, release, monkeypatch):
    nodes = release.call(lambda: cluster.start(2))
    write(served_by(nodes[0]), release)
    released = read(served_by(nodes[0]), release)
    # There are enough of them to lie in the shards of both nodes.
    ids = [f"large-{number}" for number in range(8)]
    for workflow_id in ids:
        start_large(served_by(nodes[0]), workflow_id)

    sent = []
    for program in (binary(), release.program):
        for replaced in nodes:
            replaced.command[0] = program
            replaced.restart(signal.SIGTERM)
            cluster.await_shares(32, 32)
            for server in map(served_by, nodes):
                assert without_new_fields(read(server, release), released) == released
                sent.append([len(sent), LARGE])
                for workflow_id in ids:
                    Workflows(server).scene(workflow_id).signal("count", *sent[-1], request_id=f"signal-{len(sent)}")

    server = served_by(nodes[1])
    monkeypatch.setattr(NexusOperations, "moves", 2 * len(nodes))
    finish(server, release)
    for workflow_id in ids:
        scene = Workflows(server).scene(workflow_id)
        scene.step(commands.complete())
        signals = [event.workflow_execution_signaled_event_attributes for event in scene.events()]
        assert [values_of(it.input) for it in signals if it.signal_name] == sent
