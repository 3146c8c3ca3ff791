"""KEDA's Temporal scaler gets the right numbers in all its modes. With WIRE_REFERENCE, these tests run on the reference."""

import os
import uuid

import grpc
import pytest
from certificates import authority
from client import TASK_TIMEOUT, eventually, refused
from commands import activity, complete, timer
from keda import Scaler
from own_server import Server
from secured import ADMIN_KEY, Caller, Secured, unauthorized

QUEUE = "orders"
IS_REFERENCE = bool(os.environ.get("WIRE_REFERENCE"))


class Cluster:
    """A server with a database file, and what workers would do."""

    def __init__(self, folder):
        self.options = "--db-filename", str(folder / "keda.db")
        self.server = Server(*self.options)

    def restart(self):
        # After a kill, the reference's counts are wrong until workers have polled.
        if IS_REFERENCE:
            return
        self.server.kill()
        self.server = Server(*self.options, after=self.server)

    def call(self, name, **fields):
        return self.server.client(name, **fields)

    def scaler(self, old=False, **settings):
        return Scaler(self.server.client, {"taskQueue": QUEUE, **settings}, old)

    def start(self, count):
        ids = [str(uuid.uuid4()) for _ in range(count)]
        for id_ in ids:
            fields = {"workflow_type": {"name": "T"}, "task_queue": {"name": QUEUE}, "workflow_task_timeout": TASK_TIMEOUT}
            self.call("StartWorkflowExecution", workflow_id=id_, request_id=id_, **fields)
        return ids

    def poll(self, kind, build=None):
        fields = {"task_queue": {"name": QUEUE}, "identity": "w", **versioned(build)}
        return self.server.client.future(f"Poll{kind}TaskQueue", **fields)

    def work(self, *commands, build=None, behavior="PINNED"):
        token = self.poll("Workflow", build).result().task_token
        fields = versioned(build)
        if build:
            fields["versioning_behavior"] = f"VERSIONING_BEHAVIOR_{behavior}"
        self.call("RespondWorkflowTaskCompleted", task_token=token, commands=commands, **fields)

    def make_current(self, build):
        """A worker of the build polls once. Then it becomes the current version."""
        polls = [self.poll(kind, build) for kind in ("Workflow", "Activity")]
        scaler = self.scaler(workerDeploymentName="shop", workerDeploymentBuildId=build)

        def is_known():
            try:
                return len(scaler.described_version().version_task_queues) == 2 or None
            except grpc.RpcError:
                return None

        eventually(is_known, every=0.2)
        self.call("SetWorkerDeploymentCurrentVersion", deployment_name="shop", build_id=build)
        for poll in polls:
            poll.cancel()

    def shows(self, expected, number=Scaler.backlog, **settings):
        def check():
            assert number(self.scaler(**settings)) == expected, settings
            return True

        # The reference keeps its answers for some seconds.
        eventually(check, every=0.2 if IS_REFERENCE else 0.05)


def versioned(build):
    mode = "WORKER_VERSIONING_MODE_VERSIONED"
    options = {"deployment_name": "shop", "build_id": build, "worker_versioning_mode": mode}
    return {"deployment_options": options} if build else {}


def of_build(build):
    return {"workerDeploymentName": "shop", "workerDeploymentBuildId": build}


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    yield cluster
    cluster.server.kill()


UNVERSIONED_MODES = [{}, {"old": True}, {"selectUnversioned": "true"}, {"selectAllActive": "true"}]


def test_from_zero_and_back_to_zero(cluster):
    def all_show(workflow, activity):
        for mode in UNVERSIONED_MODES:
            cluster.shows(workflow + activity, **mode)
            cluster.shows(workflow, queueTypes="workflow", **mode)
            cluster.shows(activity, queueTypes="activity", **mode)
            cluster.shows(0, queueTypes="nexus", **mode)

    all_show(0, 0)
    # No worker has ever polled this queue.
    cluster.start(3)
    all_show(3, 0)
    cluster.shows(0, buildId="another")
    cluster.work(activity("a", QUEUE), activity("b", QUEUE))
    all_show(2, 2)

    cluster.restart()
    all_show(2, 2)

    for _ in range(2):
        cluster.work(complete())
    tokens = [cluster.poll("Activity").result().task_token for _ in range(2)]
    # Tasks that run are no backlog, but their workflow counts.
    all_show(0, 0)
    for mode in UNVERSIONED_MODES:
        cluster.shows(1, Scaler.running, **mode)
    for token in tokens:
        cluster.call("RespondActivityTaskCompleted", task_token=token)
    all_show(1, 0)
    cluster.work(complete())
    all_show(0, 0)
    cluster.shows(0, Scaler.running)


@pytest.mark.ours
def test_tasks_of_ended_workflows_keep_no_pod(cluster):
    """The reference counts them until a worker polls."""
    for id_ in cluster.start(2):
        cluster.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": id_})
    cluster.shows(0)


def test_each_build_has_its_own_backlog(cluster):
    with refused("NOT_FOUND", detail="any"):
        cluster.scaler(**of_build("1")).backlog()
    cluster.make_current("1")
    cluster.shows(0, **of_build("1"))
    pinned, *_ = cluster.start(1)
    cluster.shows(1, **of_build("1"))
    cluster.work(activity("a", QUEUE), timer(after=3600), build="1")
    cluster.shows(1, queueTypes="activity", **of_build("1"))
    cluster.shows(0, queueTypes="workflow", **of_build("1"))
    cluster.shows(1, Scaler.running, **of_build("1"))
    cluster.shows(0, Scaler.running)

    cluster.make_current("2")
    cluster.start(3)
    execution = {"workflow_id": pinned}
    cluster.call("SignalWorkflowExecution", workflow_execution=execution, signal_name="s")

    def each_has_its_own():
        cluster.shows(2, **of_build("1"))
        cluster.shows(3, **of_build("2"))
        cluster.shows("DRAINING", Scaler.status, **of_build("1"))
        cluster.shows("CURRENT", Scaler.status, **of_build("2"))
        cluster.shows(5)
        cluster.shows(5, selectAllActive="true")
        cluster.shows(0, selectUnversioned="true")
        cluster.shows(3, buildId="shop:2")
        cluster.shows(2, buildId="shop:1")

    each_has_its_own()
    cluster.restart()
    each_has_its_own()

    for _ in range(3):
        cluster.work(complete(), build="2")
    cluster.shows(0, **of_build("2"))
    cluster.shows(0, Scaler.running, **of_build("2"))
    cluster.shows(2, **of_build("1"))


class WithTls(Secured):
    """A server with access control and TLS. `credentials` are those of its clients."""

    def __init__(self, credentials, *options):
        self.credentials = credentials
        super().__init__("--in-memory", *options)

    def caller(self, secret):
        caller = Caller(self, secret)
        caller.channel = grpc.secure_channel(self.address, self.credentials)
        return caller


@pytest.mark.own_server
@pytest.mark.parametrize("way", ["API key", "client certificate"])
def test_with_tls_and_the_role_read(tmp_path, way):
    ca = authority(tmp_path, "ca")
    own, keda = ca.issue("server", "IP:127.0.0.1"), ca.issue("keda")
    options = ["--tls-cert-file", own.cert, "--tls-key-file", own.key]
    files, flags = [ca.cert], ["--tls-ca-path", ca.cert]
    if way == "client certificate":
        options += ["--tls-client-ca-file", ca.cert]
        files += [keda.key, keda.cert]
        flags += ["--tls-cert-path", keda.cert, "--tls-key-path", keda.key]
    server = WithTls(grpc.ssl_channel_credentials(*(file.read_bytes() for file in files)), *options)

    def access(*arguments):
        done = Caller(server, ADMIN_KEY).run("access", *arguments, *flags)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    try:
        with unauthorized():
            Scaler(server.caller(None), {"taskQueue": QUEUE}).backlog()
        if way == "API key":
            key = access("create-key", "keda", "--role", "default:read")
        else:
            key = None
            access("grant", "cert:keda", "default:read")
        fields = {"workflow_type": {"name": "T"}, "task_queue": {"name": QUEUE}}
        server.caller(ADMIN_KEY)(
            "StartWorkflowExecution", workflow_id="a", request_id="a", **fields
        )
        for old in (False, True):
            scaler = Scaler(server.caller(None), {"taskQueue": QUEUE}, old, key)
            assert scaler.backlog() == scaler.running() == 1
    finally:
        server.kill()
