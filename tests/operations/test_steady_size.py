"""What no retention removes must not grow with a steady load (docs/internals/soak.md#what-keeps-the-size-level)."""

import sqlite3
from contextlib import closing

import pytest
from client import HOUR, eventually, payload
from cold import ColdServer


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_the_journal_of_a_schedule_stays_short_and_loses_nothing(tmp_path, request, kind):
    postgres = request.getfixturevalue("postgres") if kind == "postgres" else None
    database = postgres and postgres.create_database()

    def records():
        if postgres:
            return int(postgres.sql("SELECT count(*) FROM steadfast.journal", database))
        with closing(sqlite3.connect(tmp_path / "cold.db")) as file:
            return file.execute("SELECT count(*) FROM journal").fetchone()[0]

    flags = ["--search-attribute", "Team=Keyword"]
    with ColdServer(tmp_path, *flags, store=postgres and postgres.url(database), cold=False) as first:
        start = {"workflow_id": "w", "workflow_type": {"name": "W"}, "task_queue": {"name": "q"}}
        schedule = {"spec": {"interval": [{"interval": {"seconds": 10_000 * HOUR}}]}, "action": {"start_workflow": start}}
        attributes = {"indexed_fields": {"Team": payload("a")}}
        first.client("CreateSchedule", schedule_id="s", request_id="r", schedule=schedule, search_attributes=attributes)
        for number in range(300):
            patch = {"unpause" if number % 2 else "pause": str(number)}
            first.client("PatchSchedule", schedule_id="s", request_id=str(number), patch=patch)
        before = first.client("DescribeSchedule", schedule_id="s")
        with first.restarted(*flags, cold=False) as server:
            assert records() < 100
            assert server.client("DescribeSchedule", schedule_id="s") == before
            assert len(server.client("ListSchedules", query="Team = 'a'").schedules) == 1
            server.client("PatchSchedule", schedule_id="s", request_id="now", patch={"trigger_immediately": {}})
            eventually(lambda: server.client("DescribeSchedule", schedule_id="s").info.action_count == 1)
