"""Buckets that speak the protocol of S3, on SeaweedFS: their URLs and keys, and what a server says when one fails."""

import subprocess
from xml.etree import ElementTree

import grpc
import pytest
from client import PATIENCE, eventually, refused
from cold import ColdServer, await_trouble, finished, history_bytes
from own_server import binary, free_port
from seaweedfs import KEYS, SeaweedFs

# A closed run leaves the memory at once, so each read needs the bucket.
NO_CACHE = ["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"]


def server_on(folder, url, *more, env=KEYS):
    return ColdServer(folder, "--cold-store", url, "--cold-after", "0s", *NO_CACHE, *more, cold=False, env=env)


def find(url, *more, env=KEYS, works=True):
    command = [binary(), "cold", "find", "--cold-store", url, *more]
    done = subprocess.run(command, capture_output=True, text=True, env=env, timeout=PATIENCE, check=False)
    assert (done.returncode == 0) == works, done
    return done.stdout + done.stderr


def await_log(server, text):
    eventually(lambda: text in server.log())


def write_keys(file, secret):
    file.write_text(f"[default]\naws_access_key_id = {KEYS['AWS_ACCESS_KEY_ID']}\naws_secret_access_key = {secret}\n")


def test_on_seaweedfs(tmp_path):
    """The steps share one server, because it needs seconds to start."""
    with SeaweedFs(tmp_path / "seaweedfs") as s3:
        s3.create_bucket("cold")
        for step in (round_trip_and_faults_of_reads, wrong_name, wrong_keys_and_a_full_bucket, versions, object_lock):
            (tmp_path / step.__name__).mkdir()
            step(s3, tmp_path / step.__name__)


def round_trip_and_faults_of_reads(s3, folder):
    with ColdServer(folder, cold=False) as before:
        gone, kept = finished(before.client), finished(before.client, "x" * 200_000)
        expected = history_bytes(kept)
        before.stop()
    with server_on(folder, "s3://cold/old runs/", env=KEYS | {"AWS_ENDPOINT_URL": s3.endpoint}) as server:
        server.await_cold(2)
        with s3.frozen():
            with refused("UNAVAILABLE", contains="the cold store s3://cold/old runs is unavailable: no answer within"):
                history_bytes(kept, server.client)
            server.client("DeleteWorkflowExecution", workflow_execution=gone.execution())
            server.await_cold(1)
        assert eventually(lambda: history_bytes(kept), despite=(grpc.RpcError,)) == expected
        assert gone.id in find(s3.url("cold/old runs"))

        server.run("cold", "purge", "--yes")
        server.run("cold", "check")
        found = find(s3.url("cold/old runs"))
        assert kept.id in found and gone.id not in found
        assert history_bytes(kept) == expected

        [namespace] = set(s3.names("cold/old%20runs")) - {"owner"}
        [day] = s3.names(f"cold/old%20runs/{namespace}")
        [name] = s3.names(f"cold/old%20runs/{namespace}/{day}")
        s3.delete(f"cold/old%20runs/{namespace}/{day}/{name}")

        def is_lost():
            with refused("DATA_LOSS", contains=f"s3://cold/old runs/{namespace}/{day}/{name.split('.')[0]}"):
                history_bytes(kept)
            return True

        eventually(is_lost, every=0.3)


def wrong_name(s3, folder):
    with server_on(folder, s3.url("clod")) as server:
        scene = finished(server.client)
        await_log(server, f"the cold store {s3.url('clod')} does not exist")
        assert server.cold_runs() == 0 and history_bytes(scene)
    assert "NoSuchBucket" in find(s3.url("clod"), works=False)
    # SeaweedFS would create it for the first object.
    assert "clod" not in s3.names()


def wrong_keys_and_a_full_bucket(s3, folder):
    write_keys(folder / "keys", "wrong-secret")
    s3.set_full("cold", True)
    with server_on(folder, s3.url("cold/new"), "--cold-credentials", folder / "keys", env={}) as server:
        scene = finished(server.client)
        expected = history_bytes(scene)
        await_log(server, "denies access: its server answers 403 Forbidden: SignatureDoesNotMatch")
        write_keys(folder / "keys", KEYS["AWS_SECRET_ACCESS_KEY"])
        await_trouble(server, "it may be full")
        assert server.cold_runs() == 0
        s3.set_full("cold", False)
        server.await_cold(1)
        assert history_bytes(scene) == expected
        assert "wrong-secret" not in server.log() and KEYS["AWS_SECRET_ACCESS_KEY"] not in server.log()


def versions_of_packs(s3, bucket):
    listed = ElementTree.fromstring(s3.call("GET", f"/{bucket}", "versions="))
    return [key.text for key in listed.iterfind("{*}Version/{*}Key") if key.text.endswith(".pack")]


def versions(s3, folder):
    s3.call("PUT", "/versioned")
    s3.call("PUT", "/versioned", "versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    with server_on(folder, s3.url("versioned/old runs")) as server:
        gone = finished(server.client)
        server.await_cold(1)
        [first] = versions_of_packs(s3, "versioned")
        finished(server.client)
        server.await_cold(2)
        [needed] = set(versions_of_packs(s3, "versioned")) - {first}
        server.client("DeleteWorkflowExecution", workflow_execution=gone.execution())
        server.await_cold(1)
        assert "Erased 1 run" in server.run("cold", "purge", "--workflow-id", gone.id, "--yes")
        assert versions_of_packs(s3, "versioned") == [needed]

        # The old version is the only way to undo this mistake.
        s3.call("DELETE", f"/versioned/{needed}".replace(" ", "%20"))
        server.run("cold", "purge", "--yes", code=2)
        assert versions_of_packs(s3, "versioned") == [needed]


def object_lock(s3, folder):
    s3.call("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
    s3.call("PUT", "/locked", "object-lock=", f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>")
    with server_on(folder, s3.url("locked")) as server:
        scene = finished(server.client)
        server.await_cold(1)
        assert history_bytes(scene)
        server.client("DeleteWorkflowExecution", workflow_execution=scene.execution())
        server.await_cold(0)
        [pack] = versions_of_packs(s3, "locked")
        # For the second purge, the catalogue has no row any more.
        for _ in range(2):
            said = server.run("cold", "purge", "--yes", code=2)
            assert pack in said and "Object Lock" in said and "Erased" not in said


def test_a_server_that_is_away_is_named():
    address = f"127.0.0.1:{free_port()}"
    said = find("s3://cold", env=KEYS | {"AWS_ENDPOINT_URL_S3": f"http://{address}"}, works=False)
    assert f"the cold store s3://cold is unavailable: no answer from {address}" in said


@pytest.mark.parametrize(
    ("url", "words"),
    [
        ("s3://cold?endpoint=http://127.0.0.1:{port}", "AWS_ACCESS_KEY_ID is not set"),
        ("s3://key:hush@cold", "may not have keys"),
        ("gs://hush", "gs:// is not supported"),
        ("file://{folder}/unmounted", "create the folder, or mount its disk"),
    ],
)
def test_a_wrong_setting_gets_a_sentence_without_secrets(tmp_path, url, words):
    said = find(url.format(port=free_port(), folder=tmp_path), env={}, works=False)
    assert words in said and "hush" not in said
    assert not list(tmp_path.iterdir())
