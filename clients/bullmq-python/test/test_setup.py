"""Keys, TLS, bad input, and the ways in which programs use the package."""

import asyncio
import os
import ssl
import subprocess
import sys

import own_server
import pytest
from bullmq import FlowProducer, Queue, QueueEvents, UnrecoverableError
from certificates import authority
from client import until
from secured import ADMIN_KEY, Secured
from support import record

from steadfast_bullmq import RefusedError, UnreachableError, UnsupportedError, register

# For the limit of the tests' server, and for a frame.
TOO_LARGE = ("x" * 3_000_001, "x" * (17 << 20))


async def test_keys_and_roles(bare, monkeypatch, caplog):
    server = Secured("--in-memory", "--headless")
    try:
        url, reader, worker = f"http://{server.http_address}", *(server.admin.create_key(f"default:{role}").secret for role in ("read", "worker"))
        for key in ("", "wrong-key", reader):
            with pytest.raises(RefusedError) as refusal:
                await bare.use(url, api_key=key).add("n", 1)
            assert refusal.value.code == "permission-denied"
        errors = record(refused := bare.worker(), "error")
        await until(lambda: errors and "refuses a client" in caplog.text)
        await refused.close()
        keys = ["expired-key"]

        async def current_key():
            return keys[-1]

        bare.use(url, api_key=current_key)
        events, errors = bare.make(QueueEvents, bare.name, lastEventId="0"), record(bare.worker(), "error")
        completed = record(events, "completed")
        await until(lambda: errors)
        keys.append(worker)
        monkeypatch.setenv("STEADFAST_API_KEY", f"{ADMIN_KEY}\n")
        await bare.use(url).add("n", 1)
        await until(lambda: completed)
        assert not any(key in caplog.text for key in (*keys, "wrong-key", reader))
    finally:
        server.kill()


@pytest.mark.needs("openssl")
async def test_tls_with_a_certificate_of_the_client(bare, tmp_path):
    ca = authority(tmp_path, "ca")
    own, client = ca.issue("server", "IP:127.0.0.1"), ca.issue("client")
    server = own_server.Server("--in-memory", "--headless", "--tls-cert-file", own.cert, "--tls-key-file", own.key, "--tls-client-ca-file", ca.cert)
    try:
        url, anonymous, tls = f"https://{server.http_address}", *(ssl.create_default_context(cafile=ca.cert) for _ in range(2))
        tls.load_cert_chain(client.cert, client.key)
        await bare.use(url, tls=tls).add("n", 1)
        bare.worker()
        await bare.until(completed=1)
        with pytest.raises(UnreachableError, match="CERTIFICATE_VERIFY_FAILED"):
            await bare.use(url, timeout_ms=600_000).add("n", 1)
        with pytest.raises((UnreachableError, RefusedError)):
            await bare.use(url, tls=anonymous, timeout_ms=0).add("n", 1)
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"url": "redis://:secret@127.0.0.1:1"}, "url must be like http://"),
        ({"url": "127.0.0.1:1"}, "url must be like http://"),
        ({"tls": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}, "needs a url that begins with https://"),
        ({"api_key": "secret\nkey"}, "api_key has a character"),
        ({"timeout_ms": -1}, "timeout_ms must be"),
    ],
)
def test_wrong_options(options, words):
    with pytest.raises(ValueError, match=words) as error:
        register(**options)
    assert "secret" not in str(error.value)


async def test_the_port_of_grpc(bare, server):
    with pytest.raises(RefusedError, match="gRPC port, and not its HTTP port"):
        await bare.use(f"http://{server.address}", timeout_ms=2000).add("n", 1)


async def test_a_wrong_namespace_or_path(bare, server):
    with pytest.raises(RefusedError, match="nowhere"):
        await bare.use(f"http://{server.http_address}", namespace="nowhere").add("n", 1)
    with pytest.raises(UnreachableError, match="is this the HTTP port"):
        await bare.use(f"http://{server.http_address}/elsewhere").add("n", 1)


async def test_a_job_id_can_be_a_number(scene):
    await scene.queue.add("n", "chosen", {"jobId": "17"})
    assert [(job.id, job.data) for job in await scene.queue.getJobs(["waiting"])] == [("17", "chosen")]


async def test_bad_jobs_are_refused_and_others_go_on(scene):
    queue, circle = scene.queue, []
    circle.append(circle)
    for data in ({1}, b"bytes", float("nan"), circle):
        with pytest.raises((TypeError, ValueError), match="JSON|Circular"):
            await queue.addBulk([{"name": "good", "data": 1}, {"name": "bad", "data": data}])
    for data in TOO_LARGE:
        with pytest.raises(RefusedError, match="bytes") as refusal:
            await queue.add("n", data)
        assert refusal.value.code == "too-large"
    with pytest.raises(RefusedError, match="bytes"):
        await scene.make(FlowProducer).add({"name": "top", "queueName": scene.name, "children": [{"name": "n", "queueName": scene.name, "data": TOO_LARGE[0]}]})
    for options, words in (({"jobId": "x" * 70_000}, "bytes"), ({"priority": 1 << 30}, "priority")):
        with pytest.raises(RefusedError, match=words):
            await queue.add("n", 1, options)
    large = "ü" * (1 << 20)
    await queue.add("cut \ud83d", large)
    assert [(job.name, job.data) for job in await queue.getJobs([])] == [("cut \ufffd", large)]


async def test_bad_results_fail_their_jobs(scene):
    async def handle(job, token):
        if job.name == "long error":
            raise ValueError(TOO_LARGE[1])
        return object() if job.name == "object" else TOO_LARGE[job.data]

    names = (("object", 0), ("large", 0), ("large", 1), ("long error", 0))
    jobs = await scene.queue.addBulk([{"name": name, "data": data, "opts": {"attempts": 2}} for name, data in names])
    errors = []
    scene.worker(handle).on("failed", lambda job, error: errors.append(type(error)))
    await scene.until(failed=4)
    jobs = [await scene.queue.getJob(job.id) for job in jobs]
    assert [job.attemptsMade for job in jobs] == [2, 1, 1, 2]
    assert "not JSON serializable" in jobs[0].failedReason and all("bytes" in job.failedReason for job in jobs[1:3])
    assert errors.count(UnrecoverableError) == 2


async def test_a_job_that_python_cannot_read_fails_no_other_call(scene):
    backend = scene.queue.backend
    await backend.caller.call(backend.queue, "add", b'{"name":"n","data":["}\\"{",%s]}' % (b"9" * 5000))
    good = await scene.queue.add("n", 1)
    unread, read = await asyncio.gather(scene.queue.getJob("1"), scene.queue.getJob(good.id), return_exceptions=True)
    assert "Python cannot read" in str(unread) and read.data == 1


async def test_deep_data_does_not_break_the_connection(scene):
    deep = []
    for _ in range(300):
        deep = [deep]
    assert (await scene.queue.getJob((await scene.queue.add("n", deep)).id)).data == deep


async def test_what_only_redis_can_do(scene):
    with pytest.raises(UnsupportedError, match="no Redis for `incr`"):
        await scene.queue.client.incr("counter")
    with pytest.raises(UnsupportedError, match="no Redis for `set cache`"):
        await scene.queue.client.set("cache", 1)
    Queue("two", {"connection": {"db": 1}})
    with pytest.warns(RuntimeWarning, match="db 1 and db 2 are one queue"):
        Queue("two", {"connection": "redis://127.0.0.1:1/2"})


async def test_queues_that_differ_only_in_their_host_cause_a_warning(scene, recwarn):
    for connection in ({"db": 0}, "redis://127.0.0.1:6379/0", "no url", "redis://user:secret@us", {"port": 1}):
        Queue("hosts", {"connection": connection})
    named = [str(it.message).partition(" are one queue")[0] for it in recwarn if "one queue" in str(it.message)]
    assert named == [f"The queues bull:hosts with host localhost:6379 and host {host}" for host in ("us:6379", "localhost:1")]


async def test_groups(scene):
    await scene.queue.addBulk([{"name": "n", "data": group, "opts": {"group": {"id": group}}} for group in "aaabb"])
    completed = record(scene.worker(group={"concurrency": 1}), "completed")
    await until(lambda: len(completed) == 5)
    assert "".join(job.data for job in completed) == "ababa"


async def test_a_job_works_after_its_queue_is_closed(scene):
    job = await scene.queue.add("n", 1)
    await scene.queue.close()
    assert await job.getState() == "waiting"
    assert await scene.queue.getJobScheduler("none") is None


def run(server, program, **variables):
    env = os.environ | {"STEADFAST_JOBS_URL": f"http://{server.http_address}", **variables}
    head = "import asyncio, os, steadfast_bullmq\nfrom bullmq import *\n"
    return subprocess.run([sys.executable, "-W", "error::ResourceWarning", "-c", head + program], env=env, capture_output=True, text=True, check=False)


def test_a_queue_that_was_made_before_register(server):
    program = "early = Queue('early', {'connection': {'unix_socket_path': 'unused'}})\nsteadfast_bullmq.register()"
    assert "Queue('early') would not use Steadfast" in run(server, program).stderr
    assert run(server, program, STEADFAST_JOBS_ALLOW_REDIS="1").returncode == 0


def test_one_queue_in_many_event_loops_threads_and_processes(server):
    done = run(
        server,
        """
from concurrent.futures import ThreadPoolExecutor
steadfast_bullmq.register()
queue = Queue("everywhere")
add = lambda _: asyncio.run(queue.add("n", 1)).id
add(0), add(0)
if os.fork() == 0:
    os._exit(add(0) != "3")
assert os.wait()[1] == 0
with ThreadPoolExecutor(4) as threads:
    print(sorted(map(int, threads.map(add, range(6)))))
""",
    )
    assert (done.stdout, done.stderr) == ("[4, 5, 6, 7, 8, 9]\n", "")
