"""The closed runs of a released program move to a cold store and back, and stay whole."""

import json

import cold
import pytest
from client import eventually
from kinds import KINDS
from stores import (
    ANSWERS,
    AUDIT,
    DATABASE,
    FIXTURES,
    load,
    serving,
    stop,
    unpack,
    without_new_fields,
)


@pytest.mark.parametrize("fixture", ["sqlite-1", "sqlite-9", "sqlite-11-c2c4fa9a", pytest.param("postgres-2", marks=pytest.mark.needs("postgres"))])
def test_released_runs_become_cold_and_come_back(fixture, tmp_path, request):
    unpack(FIXTURES / f"{fixture}.tar.xz", tmp_path)
    released = json.loads((tmp_path / ANSWERS).read_text())
    # A recall is in the audit log.
    released.pop("Audit", None)
    url = None
    if fixture.startswith("postgres"):
        postgres = request.getfixturevalue("postgres")
        url = postgres.url(postgres.create_database())
    store, flags = url or tmp_path / DATABASE, [*load(tmp_path, url), *AUDIT]

    def assert_reads_the_same(server):
        for name, answers in released.items():
            assert without_new_fields(KINDS[name](server).read(), answers) == answers, name

    with serving(*flags, *cold.cold_flags(tmp_path / "bucket")) as server:
        closed = server.client("CountWorkflowExecutions", query="ExecutionStatus != 'Running'").count
        assert closed >= 4
        eventually(lambda: cold.cold_runs(store) >= closed)
        assert_reads_the_same(server)
        cold.run("cold", "check", "--address", server.address)
        cold.run("cold", "recall", "--address", server.address)
        stop(server)
    assert cold.cold_runs(store) == 0
    with serving(*flags) as server:
        assert_reads_the_same(server)
        KINDS["Workflows"](server).finish()
