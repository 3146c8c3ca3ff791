"""Job queues on a server that is killed, protected, moved or cleaned up (docs/jobs.md). `clients/bullmq` tests their rules."""

import sqlite3
from contextlib import closing

from client import eventually
from http_api import request
from job_load import job_load
from moved import serving, steadfast
from own_server import Server
from secured import ADMIN_KEY, Caller

READING = set("get list search count describe queues groups logs children deduplication schedulers metrics events attend clients".split())
WORKING = set("take endWait complete fail postpone release awaitChildren extend recoverStalled progress log clearLogs".split())
WORKING |= set("changeData holdBack advanceScheduler endDeduplication".split())


def call(server, path, body=None, namespace="default", **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return request("POST", f"/jobs/v1/{namespace}/{path}", body, headers, address=server.http_address)


def test_no_job_is_lost_or_doubled_when_server_and_workers_are_killed(tmp_path):
    options = ["-f", str(tmp_path / "db")]
    server = Server(*options)
    try:
        with job_load(server.http_address) as progress:
            for _ in range(4):
                progress()
                server.kill()
                server = Server(*options, after=server)
            progress()
    finally:
        server.kill()


def test_each_role_may_do_its_part_in_its_namespace(secured):
    admin = Caller(secured, ADMIN_KEY)
    namespace, other = admin.create_namespace(), admin.create_namespace()
    paths = [path for path in admin.http("GET", "/swagger.json").json["paths"] if path.startswith("/jobs/")]
    paths = {path.rsplit("/", 1)[1]: path.split("/", 4)[4].replace("{queue}", "q") for path in paths}

    def admitted(namespace, **headers):
        names = {name for name, path in paths.items() if call(secured, path, {}, namespace, **headers).status != 403}
        assert (call(secured, "q/take", {"token": "t", "waitMs": 1}, namespace, **headers).status == 200) == ("take" in names)
        return names

    for role, expected in [("write", set(paths)), ("worker", READING | WORKING), ("read", READING)]:
        key = f"Bearer {admin.create_key(f'{namespace}:{role}').secret}"
        assert admitted(namespace, Authorization=key) == expected
        assert not admitted(other, Authorization=key)
    assert not admitted(namespace)
    assert call(secured, "queues", None, other, Authorization=f"Bearer {ADMIN_KEY}").json == {"queues": []}


def test_a_script_adds_a_job_once_and_hears_what_is_wrong():
    with serving("--in-memory", "--audit") as server:
        assert [call(server, "q/add", {"data": "s3cret"}, Idempotency_Key=key).json["id"] for key in "aab"] == ["1", "1", "2"]
        for path, body, status, code in [
            ("q/add", b"{", 400, "invalid"),
            ("q/add", [], 400, "invalid"),
            ("q/add", {"priorty": 1}, 400, "invalid"),
            ("q/add", {"id": "7"}, 400, "invalid"),
            ("q/add", {"data": "x" * 3_000_000}, 413, "too-large"),
            ("q/addMany", {"jobs": [{}, {"queue": "{other}"}]}, 400, "invalid"),
            ("q/nothing", {}, 400, "invalid"),
            ("q/promote", {"id": "9"}, 404, "job-not-found"),
            ("q/complete", {"id": "1", "token": "t"}, 409, "lock-lost"),
        ]:
            reply = call(server, path, body)
            assert (reply.status, reply.json["code"]) == (status, code), reply.text
        call(server, "%7Btag%7D/pause")
        queues = call(server, "queues").json["queues"]
        assert [(queue["name"], queue["counts"]["waiting"]) for queue in queues] == [("q", 2), ("{tag}", 0)]
        log = steadfast("audit", "--address", server.address)
        assert (log.count("pause"), "s3cret" in log) == (1, False), log


def test_jobs_move_to_postgres_and_go_with_their_namespace(tmp_path, postgres):
    file, export = tmp_path / "db", tmp_path / "export"
    store = ["--store", postgres.url(postgres.create_database())]
    with serving("-f", file, "--namespace", "shop") as server:
        call(server, "q/addMany", {"jobs": [{"data": number} for number in range(500)]}, "shop")
    steadfast("export", "-f", file, export)
    steadfast("import", *store, export)
    with serving(*store) as server:
        assert [job["data"] for job in call(server, "q/take", {"token": "t", "count": 500}, "shop").json["jobs"]] == list(range(500))

    def is_empty():
        with closing(sqlite3.connect(file)) as database:
            return database.execute("SELECT (SELECT count(*) FROM owned_rows) + count(*) FROM executions").fetchone() == (0,)

    with serving("-f", file) as server:
        assert not is_empty()
        server.client("DeleteNamespace", namespace="shop")
        eventually(is_empty)
