"""The accepted work equals the committed transactions, whatever fails."""

import itertools
import random
import signal
import threading
import time
from contextlib import suppress

import psycopg
from application import Application
from client import eventually
from http_api import request
from machines import Machines
from members import Cluster
from own_server import Server
from postgres import Postgres

WORK = """SELECT steadfast.add_job('mail', 'a', to_jsonb(%(n)s)), steadfast.send_event('e', jsonb_build_object('n', %(n)s)),
    steadfast.signal('w', 's', to_jsonb(%(n)s))"""
KEEP_ROWS = """CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no deletion'; END $$;
    CREATE TRIGGER keep BEFORE DELETE ON steadfast.outbox FOR EACH ROW EXECUTE FUNCTION refuse()"""


def accepted(app):
    signals = [arguments[0] for name, arguments in app.inputs("w") if name == "s"]
    return [sorted(it) for it in ([job["data"] for job in app.jobs()], [event["data"]["n"] for event in app.events()], signals)]


def add_with_key(server):
    return request("POST", "/jobs/v1/default/other/add", {}, {"Idempotency-Key": "1"}, address=server.http_address).json["id"]


def test_rows_that_outlast_their_work_by_weeks_are_not_accepted_again(app):
    """By then, the job and the workflow are gone, and ordinary sessions have expired."""
    machines = Machines(app.folder)
    server = app.serve(env=machines.env())
    app.sql(KEEP_ROWS)
    app.sql("SELECT steadfast.add_job('mail', 'a'), steadfast.send_event('e'), steadfast.start_workflow('T', 'w', 'q')")
    eventually(lambda: app.jobs() and app.events() and app.get("namespaces/default/workflows/w").get("workflowExecutionInfo"))
    assert "no deletion" in eventually(lambda: app.problems().get("OutboxUnreachable"))
    server.kill()

    server = app.enter_context(Server("-f", str(app.folder / "db"), after=server, env=machines.env()))
    app.call("mail", "drain")
    server.client("DeleteWorkflowExecution", namespace="default", workflow_execution={"workflow_id": "w"})
    assert add_with_key(server) == add_with_key(server) == "1"
    machines.advance(30 * 86400)
    # A jump of the clock counts as an outage, which sessions outlast by some minutes.
    eventually(lambda: machines.advance(60) or add_with_key(server) == "2")
    server.kill()

    app.sql("DROP TRIGGER keep ON steadfast.outbox")
    app.serve(env=machines.env())
    assert app.errors() == []
    assert (app.jobs(), len(app.events()), app.get("namespaces/default/workflows/w").get("code")) == ([], 1, 5)


def test_a_row_that_a_restore_brings_back_is_refused(app):
    app.serve()
    app.sql("CREATE TABLE backup AS SELECT request, data, number FROM steadfast.outbox")
    app.sql("""CREATE FUNCTION copy() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.backup VALUES (OLD.request, OLD.data, OLD.number); RETURN OLD; END $$;
        CREATE TRIGGER copy BEFORE DELETE ON steadfast.outbox FOR EACH ROW EXECUTE FUNCTION copy()""")
    app.sql("SELECT steadfast.start_workflow('T', 'w', 'q')")
    for n in (1, 2):
        app.sql(WORK.replace("%(n)s", str(n)))
        app.drained()
    first = "data IN ('1', '[1]', '[]', '{\"n\": 1}')"
    app.sql(f"INSERT INTO steadfast.outbox (request, data, number) SELECT * FROM backup WHERE {first}")
    assert ["after a restore" in error for error in app.errors()] == [True] * 4
    app.sql("UPDATE steadfast.outbox_lease SET last_number = 0")
    app.sql(WORK.replace("%(n)s", "3"))
    app.drained()
    assert accepted(app) == [[1, 2, 3]] * 3


def test_an_old_backlog_is_reported(app):
    app.serve("--alert-backlog-age", "1s", "--outbox-namespace", "shop")
    app.sql("SELECT steadfast.add_job('mail', 'a')")
    eventually(lambda: app.problems().keys() == {"OutboxUnreachable", "OutboxBacklog"})
    app.server.client("RegisterNamespace", namespace="shop", workflow_execution_retention_period={"seconds": 86400})
    eventually(lambda: app.jobs(namespace="shop") and app.problems() == {})


def test_a_lease_from_before_the_clock_was_set_back_is_taken_over(app):
    app.sql("UPDATE steadfast.outbox_lease SET holder = gen_random_uuid(), ends_at = now() + '1 hour'; SELECT steadfast.add_job('mail', 'a')")
    app.serve()
    eventually(app.jobs)


def commit_until(stop, url, numbers):
    """Some transactions roll back, and some lose their connection, as if the application were killed."""
    while not stop.is_set():
        with suppress(psycopg.OperationalError), psycopg.connect(url) as connection:
            n = next(numbers)
            connection.execute("INSERT INTO orders VALUES (%s)", [n])
            connection.execute(WORK, {"n": n})
            time.sleep(random.random() / 20)
            random.choice([connection.commit, connection.commit, connection.rollback, connection.close])()
        stop.wait(0.03)


def test_with_kills_of_the_nodes_and_the_database(postgres, tmp_path):
    own, cluster = Postgres(), Cluster(postgres, tmp_path)
    with Application(own, tmp_path) as app:
        app.callback(own.stop)
        app.callback(cluster.end)
        nodes = cluster.start(2, {"--outbox": app.url})
        app.server = nodes[0]
        app.sql("CREATE TABLE orders (n integer); SELECT steadfast.start_workflow('T', 'w', 'q')")
        stop, numbers = threading.Event(), itertools.count()
        writers = [threading.Thread(target=commit_until, args=[stop, app.url, numbers]) for _ in range(2)]
        for writer in writers:
            writer.start()
        try:
            for fault in [lambda: nodes[0].restart(signal.SIGKILL), lambda: (own.crash(), own.start()), lambda: nodes[1].restart(signal.SIGKILL)]:
                [(before,)] = app.sql("SELECT count(*) FROM orders")
                eventually(lambda before=before: app.sql("SELECT count(*) FROM orders")[0][0] > before + 20)
                fault()
        finally:
            stop.set()
            for writer in writers:
                writer.join()
        assert app.errors() == []
        committed = [n for (n,) in app.sql("SELECT n FROM orders ORDER BY n")]
        assert accepted(app) == [committed] * 3


def test_the_outbox_can_share_the_schema_of_the_store(app):
    cluster = Cluster(app.postgres, app.folder)
    cluster.database, cluster.url = app.database, app.url
    app.callback(cluster.end)
    [app.server] = cluster.start(1, {"--outbox": app.url})
    app.sql("SELECT steadfast.add_job('mail', 'a')")
    eventually(app.jobs)
