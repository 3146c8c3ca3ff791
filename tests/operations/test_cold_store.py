"""A server with `--cold-store`: its flags, what its clients see, and buckets that fail (docs/operate/storage.md#move-old-histories-to-s3-the-cold-store)."""

import json
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from client import eventually, payloads, refused
from cold import (
    ColdServer,
    await_cold,
    cold_runs,
    finished,
    history_bytes,
    run,
    store_flags,
)
from moved import refused_start
from own_server import Server, binary, free_port
from process import Process
from receivers import Webhook
from scene import Scene, reset

KEYS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}


@pytest.fixture(params=["sqlite", "postgres"])
def store(request, tmp_path):
    if request.param == "sqlite":
        return tmp_path / "cold.db"
    postgres = request.getfixturevalue("postgres")
    return postgres.url(postgres.create_database())


def shown(client, scenes):
    histories = [history_bytes(scene, client) for scene in scenes]
    queries = ["", "ExecutionStatus = 'Completed'", f"WorkflowId = '{scenes[0].id}'"]
    lists = [list(client("ListWorkflowExecutions", query=query).executions) for query in queries]
    counts = [client("CountWorkflowExecutions", query=query).count for query in queries]
    return histories, lists, counts, [scene.describe() for scene in scenes]


def test_clients_see_the_same_before_a_move_after_it_and_after_a_recall(store, tmp_path):
    with ColdServer(tmp_path, store=store, cold=False) as server:
        scenes = [finished(server.client, input=payloads("x" * size)) for size in (1, 2_000, 200_000)]
        scenes.append(Scene(server.client))
        scenes[-1].start()
        before = shown(server.client, scenes)
        assert before[2] == [4, 3, 1]
        with server.restarted() as server:
            server.await_cold(3)
            assert shown(server.client, scenes) == before
            server.stop()

    refusal = refused_start(*store_flags(store))
    assert "give --cold-store" in refusal and "steadfast cold recall" in refusal
    assert "there is no --cold-store" in run("doctor", *store_flags(store), "--port", free_port(), code=1)

    with ColdServer(tmp_path, store=store) as server:
        assert shown(server.client, scenes) == before
        assert "starts without --cold-store" in server.run("cold", "recall")
        assert server.cold_runs() == 0
        with server.restarted() as server:
            eventually(lambda: "a recall is on" in server.log())
            with server.restarted(cold=False) as server:
                assert shown(server.client, scenes) == before
                assert "has no cold store" in server.run("cold", "check", code=1)
                # The recall has ended with the cold store.
                with server.restarted() as server:
                    server.await_cold(3)
                    assert reset(scenes[0], 4) != scenes[0].run_id


def test_a_second_bucket_stands_in_for_the_first_and_repairs_it(tmp_path):
    with ColdServer(tmp_path, buckets=2) as server:
        scene = finished(server.client)
        before = history_bytes(scene)
        server.await_cold(1)
        [first], [second] = server.packs(0), server.packs(1)
        assert first.read_bytes() == second.read_bytes()
        first.unlink()
        with server.restarted() as server:
            assert history_bytes(scene, server.client) == before
            [finding] = json.loads(server.run("cold", "check", "-o", "json", code=2))["findings"]
            assert finding["kind"] == "missing" and first.name in finding["text"]
            assert "repaired 1 object" in server.run("cold", "check", "--repair")
            assert first.read_bytes() == second.read_bytes()


@pytest.mark.parametrize("fault", ["missing", "damaged"])
def test_a_lost_pack_is_named_and_its_run_can_be_deleted(fault, tmp_path):
    with ColdServer(tmp_path) as server:
        scene = finished(server.client)
        server.await_cold(1)
        [pack] = server.packs()
        if fault == "missing":
            pack.unlink()
        else:
            pack.write_bytes(bytes(byte ^ 1 for byte in pack.read_bytes()))
        with server.restarted() as server:
            with refused("DATA_LOSS", contains=pack.name):
                history_bytes(scene, server.client)
            checked = server.run("cold", "check", code=2)
            assert checked.startswith(fault) and pack.name in checked
            flags = [*store_flags(server.store), "--cold-store", server.buckets[0].as_uri()]
            assert pack.name in run("doctor", *flags, "--port", server.ports[0], code=1)
            assert scene.id in run("export", *flags, "--live", tmp_path / "export", code=1)
            assert "still cold" in server.run("cold", "recall", code=2)

            scene.start()
            scene.call("DeleteWorkflowExecution", workflow_execution=scene.execution())
            server.await_cold(0)


def test_while_a_bucket_is_away_nothing_is_cut_and_work_goes_on(tmp_path):
    with ColdServer(tmp_path) as server, closing(Webhook()) as webhook:
        cold = finished(server.client)
        before = history_bytes(cold)
        server.await_cold(1)
        server.stop()
        [bucket] = server.buckets
        bucket.rename(tmp_path / "unmounted")
        flags = ["--cold-store", bucket.as_uri(), "--cold-after", "0s", "--alert-webhook", webhook.url, "--alert-after", "100ms"]
        with ColdServer(tmp_path, *flags, cold=False) as server:
            with refused("UNAVAILABLE", contains=bucket.name):
                history_bytes(cold, server.client)
            later = finished(server.client, workflow_id=cold.id)
            eventually(lambda: bucket.name in server.log())
            assert bucket.name in json.dumps(webhook.wait_for("BucketFails"))
            assert server.cold_runs() == 1 and history_bytes(later) and not bucket.exists()

            (tmp_path / "unmounted").rename(bucket)
            server.await_cold(2)
            assert history_bytes(cold) == before


class FullBucket(BaseHTTPRequestHandler):
    """An S3 server whose bucket is empty, and has no room. As under Amazon's Object Lock, it first demands a checksum."""

    def do_GET(self):
        self.answer(200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")

    def do_PUT(self):
        self.rfile.read(int(self.headers["content-length"]))
        if "x-amz-checksum-sha256" not in self.headers:
            self.answer(400, "<Error><Code>InvalidRequest</Code></Error>")
            return
        self.answer(507, "<Error><Code>XMinioStorageFull</Code><Message>The disk is full</Message></Error>")

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


def test_nothing_is_cut_while_one_of_two_buckets_is_full(tmp_path):
    with ThreadingHTTPServer(("127.0.0.1", 0), FullBucket) as bucket:
        threading.Thread(target=bucket.serve_forever, args=[0.05], daemon=True).start()
        url = f"s3://small?endpoint=http://127.0.0.1:{bucket.server_port}"
        with ColdServer(tmp_path, "--cold-store", url, env=KEYS) as server:
            scene = finished(server.client)
            eventually(lambda: any("s3://small" in it and "is full" in it for it in server.log().splitlines()))
            assert server.cold_runs() == 0 and history_bytes(scene)
            # An upload that has failed does not bind the database to a cold store.
            with server.restarted(cold=False) as server:
                assert history_bytes(scene, server.client)
        bucket.shutdown()


@pytest.mark.parametrize(
    "flags, words",
    [
        (["--cold-store", "histories"], "s3://"),
        (["--cold-store", "https://example.com/histories"], "s3://"),
        (["--cold-store", "s3://id:hunter2@histories"], "--cold-store"),
        (["--cold-store", "s3://histories?endpoint=http://127.0.0.1:1"], "AWS_ACCESS_KEY_ID"),
        (["--cold-store", "s3://histories?endpoint=http://127.0.0.1:1", "--cold-credentials", "no-such-file"], "no-such-file"),
        (["--cold-store", "file:///a", "--cold-store", "file:///a/"], "file:///a"),
        (["--cold-after", "soon"], "--cold-after"),
    ],
)
def test_a_wrong_flag_is_refused_before_the_database_exists(flags, words, tmp_path):
    refusal = refused_start("-f", tmp_path / "new.db", *flags)
    assert words in refusal and "hunter2" not in refusal
    assert not list(tmp_path.iterdir())


def test_the_greeting_names_the_bucket_and_the_log_warns_if_nothing_can_move(tmp_path):
    ports = ["--port", str(free_port()), "--http-port", str(free_port()), "--headless"]
    command, env = [binary(), "server", "start-dev", *ports], {"STEADFAST_COLD_STORE": tmp_path.as_uri()}
    with Process(command, env=env) as server:
        server.wait_until(server.has_greeted)
        server.terminate()
        assert f"Cold runs: {tmp_path.as_uri()}; closed runs move there after 24 h" in server.output().splitlines()
        assert "no run will move to the cold store" in server.log()


def test_one_configuration_file_serves_the_server_and_its_commands(tmp_path):
    database, config, buckets = tmp_path / "app.db", tmp_path / "steadfast.toml", [tmp_path / "a", tmp_path / "b"]
    for bucket in buckets:
        bucket.mkdir()
    urls = json.dumps([bucket.as_uri() for bucket in buckets])
    config.write_text(f'db-filename = "{database}"\ncold-store = {urls}\ncold-after = "0s"\ncold-keep = "90d"\n')
    server = Server("--headless", "--config", config)
    try:
        scene = finished(server.client)
        await_cold(database, 1)
        doctor = run("doctor", "--config", config, "--port", server.ports[0])
    finally:
        server.kill()
    assert doctor.count("can be read and written") == doctor.count("A sample of 1 pack") == 2
    assert "database alone is not complete" in doctor and "(90 days)" in doctor
    assert scene.run_id in run("cold", "find", "--config", config)
    run("export", "--config", config, tmp_path / "export")
    assert cold_runs(database) == 1
