"""The SQL functions, and what the server makes of their rows."""

import json

import psycopg
import pytest
from application import Application, steadfast
from client import eventually
from http_api import request
from pgbouncer import PgBouncer


def test_only_committed_work_is_accepted_also_if_ids_commit_out_of_order(app):
    app.serve()
    early, undone = app.connect(), app.connect()
    early.execute("SELECT steadfast.add_job('mail', 'early')")
    undone.execute("SELECT steadfast.add_job('mail', 'undone')")
    for name in ["late", "later"]:
        app.sql("SELECT steadfast.add_job('mail', %s)", name)
        app.drained()
    undone.rollback()
    early.commit()
    assert app.errors() == []
    assert [job["name"] for job in app.jobs()] == ["late", "later", "early"]


def test_a_job_has_its_options(app):
    data = {"text": "Grüße \"; --", "large": 2**70}
    options = "job_id => 'o-1', delay => '1 hour', attempts => 5, backoff => '2s', priority => 3, group_id => 'g', keep_completed => 0, keep_failed => 9"
    app.sql(f"SELECT steadfast.add_job('mail', 'welcome', %s, {options})", json.dumps(data))
    app.sql("UPDATE steadfast.outbox SET created_at = created_at - interval '20 minutes'")
    app.serve()
    app.drained()
    [job] = app.jobs(state="delayed")
    expected = {"id": "o-1", "data": data, "attempts": 5, "priority": 3, "group": "g", "keepCompleted": {"count": 0}, "keepFailed": {"count": 9}}
    assert {name: job[name] for name in expected} == expected
    assert (job["backoff"]["delayMs"], job["backoff"]["exponential"], round(job["delayMs"] / 600_000)) == (2000, True, 4)


def test_a_workflow_gets_its_start_and_its_signals_in_order(app):
    app.serve()
    app.sql(
        """SELECT steadfast.start_workflow('Order', 'o', 'orders', '{"id": 1}', '[2]', 'null');
        SELECT steadfast.signal('o', 'item', to_jsonb(n)) FROM generate_series(1, 30) AS n;
        SELECT steadfast.signal('o', 'done'), steadfast.send_event('shop/paid', '{"id": 1}', event_id => 'e-1')"""
    )
    assert app.errors() == []
    assert app.inputs("o") == [("Order", [{"id": 1}, [2], None]), *[("item", [n]) for n in range(1, 31)], ("done", [])]
    assert [(it["name"], it["data"], it["id"]) for it in app.events()] == [("shop/paid", {"id": 1}, "e-1")]


@pytest.mark.parametrize(
    ("call", "words"),
    [
        ("add_job('', 'a')", "queue must have 1 to 1000 bytes"),
        ("add_job('q', NULL)", "name must have"),
        ("add_job('q', 'a', job_id => '')", "job_id must have"),
        ("add_job('q', 'a', job_id => '17')", "as in order-17"),
        ("signal('w', 's', VARIADIC array_fill('1'::jsonb, ARRAY[101]))", "may have 100 arguments"),
        ("add_job('q', 'a', attempts => 0)", "attempts must be from 1"),
        ("add_job('q', 'a', priority => -1)", "priority must be from 0"),
        ("add_job('q', 'a', backoff => '-1s')", "backoff in milliseconds must be"),
        ("add_job('q', 'a', delay => '200 years')", "delay in milliseconds must be"),
        ("add_job('q', 'a', to_jsonb(repeat('x', 9000000)))", "at_most_8_mib"),
        ("add_job('q', 'a', '{')", "invalid input syntax"),
        ("start_workflow('T', '', 'q')", "workflow_id must have"),
        ("start_workflow('T', 'w', 'jobs://q')", "must not be a job queue"),
        ("signal('w', NULL)", "signal must have"),
        ("send_event('inngest/function.finished')", "are reserved"),
        ("send_event('e', '[]')", "must be an object"),
    ],
)
def test_a_malformed_call_fails_in_the_transaction_of_its_caller(app, call, words):
    with pytest.raises(psycopg.Error, match=words):
        app.sql(f"SELECT steadfast.{call}")


def test_a_refused_row_stays_with_its_error_and_holds_no_other_up(app):
    app.serve()
    app.sql(
        """SELECT steadfast.signal('missing', 'go'), steadfast.start_workflow('T', 'large', 'q', to_jsonb(repeat('x', 8000000)));
        SELECT steadfast.send_event('a'), steadfast.send_event('large', jsonb_build_object('a', repeat('x', 4000000))), steadfast.send_event('b');
        SELECT steadfast.start_workflow('T', 'w', 'q'), steadfast.start_workflow('T', 'w', 'q');
        INSERT INTO steadfast.outbox (request, data) VALUES ('{"kind": "add_job", "queue": "q", "name": "a", "namespace": "other"}', '{}');
        SELECT steadfast.add_job('mail', 'fine', to_jsonb(repeat('x', 8000000)))"""
    )
    expected = ["no workflow with this id runs", "the input has 8000002 bytes", "it has 40000", "runs already", "unknown field `namespace`"]
    errors = app.errors()
    assert [words in error for words, error in zip(expected, errors, strict=True)] == [True] * 5, errors
    assert ([job["name"] for job in app.jobs()], [it["name"] for it in app.events()]) == (["fine"], ["a", "b"])
    eventually(lambda: "has refused 5 rows of the outbox. Row 1: workflow missing: no workflow" in steadfast("status", "--address", app.server.address))

    assert "refused 5 rows" in request("GET", "/namespaces/default", address=f"127.0.0.1:{app.server.ports[0] + 1000}").text
    assert "has 5 refused rows" in steadfast("doctor", "--in-memory", "--outbox", app.url)

    app.sql("SELECT steadfast.start_workflow('T', 'missing', 'q')")
    app.drained()
    app.sql("UPDATE steadfast.outbox SET error = NULL WHERE id = 1; DELETE FROM steadfast.outbox WHERE error IS NOT NULL")
    assert (app.errors(), app.inputs("missing")) == ([], [("T", []), ("go", [])])
    eventually(lambda: app.problems() == {})


def test_a_missing_migration_is_reported_until_it_is_applied(postgres, tmp_path):
    with Application(postgres, tmp_path, migrates=False) as app:
        app.serve("-n", "shop", "--outbox-namespace", "shop", url=f"{app.url}?schema=order")
        assert "does not exist" in eventually(lambda: app.problems().get("OutboxUnreachable"))
        assert "fix   The outbox in" in steadfast("doctor", "--in-memory", "--outbox", app.url)
        migration = steadfast("outbox", "sql", "--schema", "order")
        app.sql(migration)
        transaction = app.connect()
        transaction.execute("""SELECT "order".add_job('mail', 'a')""")
        app.sql(f"SET lock_timeout = '10s'; {migration}")
        transaction.commit()
        eventually(lambda: app.jobs(namespace="shop") and app.problems() == {})


def test_a_trial_leaves_the_outbox_alone_and_a_second_server_is_reported(app):
    trial = app.serve("--trial", file="trial")
    first = app.serve()
    app.sql("SELECT steadfast.add_job('mail', 'a')")
    eventually(app.jobs)
    app.serve(file="other")
    eventually(lambda: "OutboxShared" in app.problems())
    eventually(lambda: "has the same outbox" in steadfast("status", "--address", first.address))
    first.kill()
    app.sql("SELECT steadfast.add_job('mail', 'b'), steadfast.add_job('mail', 'c'); UPDATE steadfast.outbox SET number = 1 WHERE id = 2")
    assert app.errors() == ["another server has claimed this row for its namespace default, and may have accepted it"]
    assert [job["name"] for job in app.jobs()] == ["c"]
    app.server = trial
    assert (app.jobs(), app.problems()) == ([], {})


def test_roles_with_few_rights_work_through_pgbouncer(app):
    writer, relay = f"{app.database}_app", f"{app.database}_relay"
    app.sql(
        f"""CREATE ROLE {writer}; CREATE ROLE {relay} LOGIN; GRANT USAGE ON SCHEMA steadfast TO {writer}, {relay};
        GRANT INSERT (request, data), SELECT (id) ON steadfast.outbox TO {writer};
        GRANT SELECT, UPDATE, DELETE ON steadfast.outbox, steadfast.outbox_lease TO {relay}"""
    )
    with PgBouncer(app.postgres.port, f"user={relay}", default_pool_size=1) as pooler:
        app.serve(url=pooler.url(app.database))
        app.sql(f"SET ROLE {writer}; SELECT steadfast.add_job('mail', 'a', to_jsonb(n)) FROM generate_series(1, 2500) AS n")
        assert app.errors() == []
        app.sql("ALTER TABLE steadfast.outbox ENABLE ROW LEVEL SECURITY")
        assert "row-level security" in eventually(lambda: app.problems().get("OutboxUnreachable"))
    assert [job["data"] for job in app.jobs()] == list(range(1, 2501))


def test_no_client_can_pose_as_the_outbox(app):
    app.serve()
    body = {"json": '{"name": "a"}', "outboxRows": {"id": "x", "numbers": [1], "confirmed": 9}}
    for path, sent in [("/api/v1/namespaces/default/events", body), ("/jobs/v1/default/q/relay", {"to": {"workflowId": "w", "signal": "s"}})]:
        answer = request("POST", path, sent, address=app.server.http_address)
        assert (answer.status, "only the server" in answer.json["message"]) == (400, True)


def test_a_backlog_of_signals_holds_up_no_job(app):
    app.serve()
    app.sql("SELECT steadfast.start_workflow('T', 'w', 'q'); SELECT steadfast.signal('w', 's') FROM generate_series(1, 9000)")
    app.sql("SELECT steadfast.add_job('mail', 'a'), steadfast.send_event('e')")
    eventually(lambda: app.jobs() and app.events())
    assert app.sql("SELECT count(*) > 2000 FROM steadfast.outbox") == [(True,)]


def test_a_locked_row_is_not_overtaken(app):
    app.sql("SELECT steadfast.add_job('mail', 'first'), steadfast.add_job('mail', 'second')")
    operator = app.connect()
    operator.execute("SELECT FROM steadfast.outbox WHERE id = 1 FOR UPDATE")
    app.serve()
    eventually(lambda: app.sql("SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"))
    operator.commit()
    assert (app.errors(), [job["name"] for job in app.jobs()]) == ([], ["first", "second"])


def test_a_text_that_is_no_utf_8_only_fails_its_own_row(app):
    app.url = app.postgres.url(name := f"{app.database}_ascii")
    app.postgres.sql(f"CREATE DATABASE {name} ENCODING 'SQL_ASCII' TEMPLATE template0")
    app.postgres.sql(steadfast("outbox", "sql"), name)
    app.postgres.sql(r"SELECT steadfast.add_job('mail', 'bad', to_jsonb(E'caf\xe9'::text)), steadfast.add_job('mail', 'fine')", name)
    app.serve()
    [error] = app.errors()
    assert (b"invalid utf-8" in error, [job["name"] for job in app.jobs()]) == (True, ["fine"])
