"""Nothing of one namespace can be read, changed or inferred from another one."""

import base64
import json
import queue
import uuid
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer

import commands as c
import nexus
import pytest
import updates
from client import eventually, payload, refused, seconds
from scene import Scene
from secured import unauthorized
from temporalio.api.update.v1.message_pb2 import Acceptance


def id_of(caller):
    return caller("DescribeNamespace").namespace_info.id


def test_lists_have_only_the_callers_namespaces(secured, ours, theirs):
    names = lambda caller: [n.namespace_info.name for n in caller("ListNamespaces").namespaces]
    assert names(ours) == [ours.namespace]
    assert {ours.namespace, theirs.namespace} < set(names(secured.admin))
    assert not ours("ListNamespaces", page_size=1).next_page_token


@pytest.mark.parametrize(
    "rpc, field", [("DescribeNamespace", "id"), ("DeleteNamespace", "namespace_id")]
)
def test_an_id_says_no_more_than_a_name(ours, theirs, rpc, field):
    reasons = set()
    for name in ["", ours.namespace]:
        for namespace_id in [id_of(theirs), str(uuid.uuid4()), "nonsense"]:
            with unauthorized() as error:
                ours(rpc, namespace=name, **{field: namespace_id})
            reasons.add(error.detail.reason)
    assert len(reasons) == 1 and theirs.namespace not in reasons.pop()
    assert (
        ours("DescribeNamespace", namespace="", id=id_of(ours)).namespace_info.name
        == ours.namespace
    )


def test_a_stolen_task_token_is_useless(ours, theirs):
    w = Scene(theirs)
    w.begin(c.activity())
    token = w.poll_activity().task_token
    for name in ["", theirs.namespace]:
        with unauthorized():
            ours("RespondActivityTaskCompleted", namespace=name, task_token=token)
    with refused("INVALID_ARGUMENT", contains="token from a different namespace"):
        ours("RespondActivityTaskCompleted", task_token=token)
    theirs("RespondActivityTaskCompleted", namespace="", task_token=token)


@pytest.mark.parametrize("command", [c.child, c.signal_external, c.cancel_external])
def test_a_command_for_another_namespace_does_not_show_whether_it_exists(ours, theirs, command):
    w = Scene(ours)
    w.start()
    task, reasons = w.poll(), set()
    for name in [theirs.namespace, "none"]:
        with unauthorized() as error:
            w.complete(task, command("other", namespace=name))
        reasons.add(error.detail.reason)
    assert len(reasons) == 1


def test_searches_and_batches_stay_in_their_namespace(ours, theirs):
    w = Scene(theirs)
    w.start()
    query = f"WorkflowId = '{w.id}' OR RunId = '{w.run_id}'"
    assert not ours("ListWorkflowExecutions", query=query).executions
    for targets in [{"visibility_query": query}, {"executions": [w.execution()]}]:
        job = uuid.uuid4().hex
        ours("StartBatchOperation", job_id=job, reason="r", termination_operation={}, **targets)
        eventually(lambda: ours("DescribeBatchOperation", job_id=job).close_time.seconds or None)
    assert w.status() == "RUNNING"


def test_an_explanation_names_no_other_namespace(secured, ours, theirs):
    w, other = Scene(ours), Scene(theirs)
    other.queue = w.queue
    poll = other.waiting_poll()
    w.start()
    why = lambda caller: json.dumps(
        caller.own("GET", f"namespaces/{ours.namespace}/workflows/{w.id}/why")
    )
    both = secured.admin.create_key(f"{ours.namespace}:read", f"{theirs.namespace}:read")
    eventually(lambda: theirs.namespace in why(both) or None)
    assert theirs.namespace not in why(ours)

    # All readers share the list of problems, so it names the other namespace to none of them.
    problems = lambda: both.rpc("ListProblems", namespace=ours.namespace).text
    listed = eventually(lambda: text if w.queue in (text := problems()) else None)
    assert theirs.namespace not in listed
    poll.cancel()


def test_roles_do_not_pass_to_the_next_namespace_with_the_name(secured, ours):
    name = ours.namespace
    owned = ours.create_key(f"{name}:read")
    secured.admin("DeleteNamespace", namespace=name)
    secured.admin(
        "RegisterNamespace", namespace=name, workflow_execution_retention_period=seconds(86400)
    )
    with unauthorized():
        ours("DescribeNamespace")
    assert "grants" not in ours.own("GET", "caller")
    assert owned.rpc("DescribeCaller").status == 403


class Endpoint:
    """A Nexus endpoint whose handlers are in one namespace, and a workflow in another one."""

    def __init__(self, secured, ours, theirs):
        self.admin, self.caller, self.handler = secured.admin, Scene(ours), Scene(theirs)
        target = {"namespace": theirs.namespace, "task_queue": self.handler.queue}
        operator = Scene(secured.admin)
        self.name = nexus.endpoint(operator, worker=target)
        self.id = operator.endpoints[self.name].id

    def open_to(self, *namespaces):
        reply = self.admin.rpc("SetEndpointCallers", {"namespaces": namespaces}, endpoint=self.name)
        assert reply.status == 200

    def started(self):
        """Lets the workflow start an operation. Returns the handler's task."""
        self.open_to(self.caller.client.namespace)
        self.caller.begin(nexus.schedule(self.name))
        task = nexus.poll(self.handler)
        nexus.start(self.handler, task)
        self.caller.wait_for("NexusOperationStarted")
        return task


@pytest.fixture
def endpoint(secured, ours, theirs):
    return Endpoint(secured, ours, theirs)


def test_an_endpoint_is_only_for_the_namespaces_on_its_list(secured, ours, endpoint):
    def start(caller):
        fields = {"service": "s", "operation": "o", "operation_id": uuid.uuid4().hex}
        caller("StartNexusOperationExecution", endpoint=endpoint.name, **fields)

    for namespaces, is_open in [
        ([], False),
        ([ours.namespace], True),
        (["default"], False),
        (["*"], True),
    ]:
        endpoint.open_to(*namespaces)
        listed = secured.admin.rpc("GetEndpointCallers", endpoint=endpoint.name).json
        assert listed.get("namespaces", []) == namespaces
        start(endpoint.handler.client)
        if is_open:
            start(ours)
        else:
            with refused("NOT_FOUND", contains="could not find Nexus endpoint", detail="any"):
                start(ours)
    refusals = {"outcome": "AUDIT_OUTCOME_REFUSED", "subject": endpoint.name}
    assert [entry["action"] for entry in secured.admin.own("GET", "audit", **refusals)["entries"]][0] == "CallNexusEndpoint"
    assert not ours.own("GET", f"namespaces/{ours.namespace}/audit", **refusals).get("entries")


def test_a_reset_does_not_repeat_an_operation_after_its_namespace_has_left_the_list(ours, endpoint):
    w = endpoint.caller
    endpoint.open_to(ours.namespace)
    w.begin(nexus.schedule(endpoint.name))
    w.signal()
    w.complete(w.poll())
    nexus.start(endpoint.handler, nexus.poll(endpoint.handler))
    w.wait_for("NexusOperationStarted")
    before, during = [event.event_id for event in w.events() if event.HasField("workflow_task_completed_event_attributes")]
    execution = {"workflow_id": w.id, "run_id": w.run_id}
    without_answer = {"reset_reapply_exclude_types": ["RESET_REAPPLY_EXCLUDE_TYPE_NEXUS"]}

    def reset(to, **more):
        ours("ResetWorkflowExecution", workflow_execution=execution, workflow_task_finish_event_id=to, request_id=str(uuid.uuid4()), **more)

    def resets_of_a_batch():
        job, operation = uuid.uuid4().hex, {"options": {"workflow_task_id": during, **without_answer}}
        ours("StartBatchOperation", job_id=job, reason="r", executions=[execution], reset_operation=operation)
        eventually(lambda: ours("DescribeBatchOperation", job_id=job).HasField("close_time"))
        return ours("DescribeBatchOperation", job_id=job).complete_operation_count

    reset(during, **without_answer)
    assert resets_of_a_batch() == 1
    endpoint.open_to()
    with refused("PERMISSION_DENIED", contains="would repeat a Nexus operation", detail="any"):
        reset(during, **without_answer)
    assert resets_of_a_batch() == 0
    refusals = ours.own("GET", f"namespaces/{ours.namespace}/audit", outcome="AUDIT_OUTCOME_REFUSED")["entries"]
    assert {(entry["action"], entry["subject"]) for entry in refusals} == {("ResetWorkflowExecution", f"Workflow {w.id}")}
    reset(during)
    reset(before, **without_answer)


def test_only_readers_of_the_handlers_namespace_see_the_task_queue_of_an_endpoint(secured, ours, endpoint):
    endpoint.open_to(ours.namespace)
    endpoint.caller.begin(nexus.schedule(endpoint.name))
    why = lambda caller: json.dumps(caller.own("GET", f"namespaces/{ours.namespace}/workflows/{endpoint.caller.id}/why"))
    eventually(lambda: endpoint.handler.queue in why(secured.admin))
    assert "No worker handles" in why(ours) and endpoint.handler.queue not in why(ours)


def test_a_refusal_does_not_show_whether_an_endpoint_exists(secured, ours, endpoint):
    operator = Scene(secured.admin)
    name = nexus.endpoint(operator, external={"url": "http://127.0.0.1:1"})
    external = operator.endpoints[name]
    ask = lambda caller, id: caller.http("POST", f"/nexus/endpoints/{id}/services/s/o")
    replies = [ask(ours, id) for id in (endpoint.id, external.id, uuid.uuid4())]
    assert {(reply.status, reply.text) for reply in replies} == {(403, replies[0].text)}
    assert ask(secured.admin, uuid.uuid4()).status == 404


@pytest.mark.parametrize("role", ["read", "worker", "write", "admin"])
def test_the_paths_of_an_endpoint_with_every_role(ours, theirs, endpoint, role):
    of_caller, of_handler = (admin.create_key(f"{admin.namespace}:{role}") for admin in (ours, theirs))
    may_write = role in ("write", "admin")
    # A GET is a bad request, once the caller is admitted.
    ask = lambda caller: caller.http("GET", f"/nexus/endpoints/{endpoint.id}/services/s/o").status
    token = endpoint.started().request.start_operation.callback_header["temporal-callback-token"]
    assert (ask(of_caller), ask(of_handler)) == (403, 400 if may_write else 403)
    assert complete(of_caller, token) == (200 if may_write else 403)


def forgeries(token):
    """A token without its signature, and with it for another workflow and for another holder."""
    fields = json.loads(token)
    other = base64.urlsafe_b64decode(fields["d"]).replace(b"wf-", b"WF-")
    other = {**fields, "d": base64.urlsafe_b64encode(other).decode()}
    unsigned, for_anybody = {"v": fields["v"], "d": fields["d"]}, {**fields, "h": ""}
    return [json.dumps(forged) for forged in (unsigned, other, for_anybody)]


def test_a_callback_to_another_namespace_needs_a_signed_token(endpoint):
    callback, handler = nexus.callback(endpoint.started()), endpoint.handler
    token = callback["nexus"]["header"]["temporal-callback-token"]
    for forged in forgeries(token):
        header = {"Temporal-Callback-Token": forged}
        wrong = {
            "completion_callbacks": [{"nexus": {"url": "temporal://system", "header": header}}]
        }
        update = {
            "workflow_execution": {"workflow_id": handler.id},
            "request": {"meta": {"update_id": "u"}, "input": {"name": "u"}, **wrong},
        }
        both = [{"start_workflow": handler.start_fields()}, {"update_workflow": update}]
        activity = {"activity_id": "a", "activity_type": {"name": "A"}, "task_queue": {"name": "q"}}
        for rpc, fields in [
            ("StartWorkflowExecution", handler.start_fields(**wrong)),
            ("UpdateWorkflowExecution", update),
            ("ExecuteMultiOperation", {"operations": both}),
            ("StartActivityExecution", {**activity, "start_to_close_timeout": seconds(9), **wrong}),
        ]:
            with unauthorized():
                handler.call(rpc, **fields)
    handler.begin(c.complete("done"), completion_callbacks=[callback])
    endpoint.caller.wait_for("NexusOperationCompleted")


def complete(caller, token, result="out"):
    headers = {"Temporal-Callback-Token": token, "Nexus-Operation-State": "succeeded"}
    headers["Content-Type"] = "application/json"
    return caller.http("POST", "/nexus/callback", result, headers).status


def test_a_completion_over_http_needs_a_signed_token(secured, theirs, endpoint):
    token = endpoint.started().request.start_operation.callback_header["temporal-callback-token"]
    for caller in [secured.stranger, theirs]:
        assert [complete(caller, forged) for forged in forgeries(token)] == [403] * 3
    # Readers find the token in the history of the handler's workflow.
    for caller in [secured.stranger, theirs.create_key(f"{theirs.namespace}:read")]:
        assert complete(caller, token) == 403
    assert complete(theirs.create_key(f"{theirs.namespace}:worker"), token) == 200
    assert endpoint.caller.wait_for("NexusOperationCompleted")


def test_a_handler_on_another_server_needs_only_its_token(secured, ours):
    received = queue.Queue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            received.put(self.headers["Nexus-Callback-Temporal-Callback-Token"])
            self.send_error(503)

    with HTTPServer(("127.0.0.1", 0), Handler) as handler:
        url = f"http://127.0.0.1:{handler.server_port}"
        name, w = nexus.endpoint(Scene(secured.admin), external={"url": url}), Scene(ours)
        secured.admin.rpc("SetEndpointCallers", {"namespaces": [ours.namespace]}, endpoint=name)
        w.begin(nexus.schedule(name))
        handler.handle_request()
    # The token also allows a body that is too large for a stranger.
    assert complete(secured.stranger, received.get(), "x" * 100_000) == 200
    assert w.wait_for("NexusOperationCompleted")


def test_a_handler_does_not_get_the_key_of_its_caller(secured, endpoint):
    path = f"/nexus/endpoints/{endpoint.id}/services/s/o"
    headers = {"Content-Type": "application/json", "Cookie": "a=b", "X-Forwarded-Access-Token": "t", "Other": "c"}
    with ThreadPoolExecutor() as pool:
        call = pool.submit(secured.admin.http, "POST", path, "in", headers)
        task = nexus.poll(endpoint.handler)
        nexus.complete(
            endpoint.handler, task, start_operation={"sync_success": {"payload": payload(1)}}
        )
        assert call.result().status == 200
    assert {"authorization", "cookie", "x-forwarded-access-token", "other"} & set(task.request.header) == {"other"}


def test_a_worker_cannot_attach_a_callback_through_an_update(ours):
    w = Scene(ours)
    w.start()
    plain = {**updates.request("u"), "request_id": "r"}
    forged = {**plain, "completion_callbacks": [{"nexus": {"url": "http://169.254.169.254/"}}]}
    said = Acceptance(accepted_request_message_id="u/request", accepted_request_sequencing_event_id=1, accepted_request=forged)
    ours("RespondWorkflowTaskCompleted", task_token=w.poll().task_token, messages=[updates.said("u", "accept", said)])
    urls = lambda: [it.callback.nexus.url for it in ours("DescribeWorkflowExecution", execution={"workflow_id": w.id}).callbacks]
    assert urls() == []
    # A real caller, whose update the server had forgotten, repeats its request.
    again = {**plain, "completion_callbacks": [{"nexus": {"url": "temporal://system"}}]}
    ours("UpdateWorkflowExecution", workflow_execution={"workflow_id": w.id}, request=again, wait_policy={"lifecycle_stage": 2})
    assert urls() == ["temporal://system"]


def test_a_caller_cannot_steer_the_request_to_an_external_endpoint(secured, ours):
    received = queue.Queue()
    forged = {f"nexus-{name}": "forged" for name in ("operation-token", "request-id", "link", "callback-token")}

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            received.put([self.headers.get_all(name) for name in ("Host", "Content-Length", *forged)])
            self.send_error(400)

    def start(**fields):
        fields = {"service": "s", "operation": "o", "operation_id": uuid.uuid4().hex, **fields}
        ours("StartNexusOperationExecution", endpoint=name, input=payload(12), **fields)
        return fields["operation_id"]

    with HTTPServer(("127.0.0.1", 0), Handler) as handler:
        host = f"127.0.0.1:{handler.server_port}"
        name = nexus.endpoint(Scene(secured.admin), external={"url": f"http://{host}/tenant"})
        secured.admin.rpc("SetEndpointCallers", {"namespaces": [ours.namespace]}, endpoint=name)
        for part in ("service", "operation"):
            outcome = ours("PollNexusOperationExecution", operation_id=start(**{part: ".."}), wait_stage=2)
            assert "cannot be called" in str(outcome.failure)
        start(nexus_header={"host": "other.internal", "content-length": "1", **forged})
        handler.handle_request()
    headers = received.get()
    assert headers[:2] == [[host], ["2"]] and "forged" not in str(headers)


def test_a_retry_does_not_reach_a_new_endpoint_that_is_closed_to_its_namespace(secured, ours):
    target = {"external": {"url": "http://127.0.0.1:1"}}
    name, w = nexus.endpoint(Scene(secured.admin), **target), Scene(ours)
    secured.admin.rpc("SetEndpointCallers", {"namespaces": [ours.namespace]}, endpoint=name)
    w.begin(nexus.schedule(name))
    [old] = [it for it in secured.admin("ListNexusEndpoints").endpoints if it.spec.name == name]
    # An attempt between the next two calls would find no endpoint, too. So they come right after an attempt.
    eventually(lambda: nexus.pending(w).HasField("last_attempt_failure") or None)
    secured.admin("DeleteNexusEndpoint", id=old.id, version=old.version)
    secured.admin("CreateNexusEndpoint", spec={"name": name, "target": target})
    assert "endpoint not registered" in str(w.wait_for("NexusOperationFailed"))


def test_the_deployments_of_a_namespace_cannot_fill_the_memory(ours, theirs):
    large = "x" * 3_000_000
    create = lambda caller, name: caller("CreateWorkerDeployment", deployment_name=name, request_id=large)
    manage = lambda manager: ours("SetWorkerDeploymentManager", deployment_name="a", identity="me", manager_identity=manager)
    create(ours, "a"), create(ours, "b"), create(theirs, "a")
    for call in [lambda: create(ours, "c"), lambda: manage(large)]:
        with refused("RESOURCE_EXHAUSTED", prefix="the deployments of a namespace may have", detail="any"):
            call()
    manage("me")
