"""What one server keeps in memory must hold for a whole cluster (docs/operate/cluster.md). A cluster is costly, so each test has
several parts."""

import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import nexus
import pytest
from client import eventually, refused, value_of
from commands import fail
from deadlines import responsive
from history import attributes
from nodes import on_duty, start_secured
from receivers import Webhook
from scene import Scene
from scraping import Scrape
from secured import ADMIN_PASSWORD, Caller, Visitor, grants


class CheckingCaller(Caller):
    """Checks a window between each reply over HTTP and the assertions about it."""

    def __init__(self, caller, check):
        super().__init__(caller.server, caller.secret)
        self.check = check

    def http(self, *arguments, **query):
        reply = super().http(*arguments, **query)
        self.check()
        return reply

    def rpc(self, *arguments, **fields):
        reply = super().rpc(*arguments, **fields)
        self.check()
        return reply


def all_responsive(nodes, seconds=1):
    """A node that stalls for a second misses what the others tell it."""
    return responsive(*(node.admin for node in nodes), seconds=seconds)


def assert_over_quota(nodes, call):
    """A call waits only 250 ms for the counts of the other nodes."""
    with all_responsive(nodes, 0.25), ThreadPoolExecutor(1) as thread:
        answer = thread.submit(call)
    with refused("RESOURCE_EXHAUSTED", detail="ResourceExhaustedFailure"):
        answer.result()


def on_each(nodes, caller):
    return [Caller(node, caller.secret, caller.namespace) for node in nodes]


def start(caller, workflow_id=None, rpc="StartWorkflowExecution", **more):
    fields = {"workflow_type": {"name": "T"}, "task_queue": {"name": "q"}, **more}
    caller(rpc, workflow_id=workflow_id or str(uuid.uuid4()), **fields)


def there_is_one_first_admin(nodes):
    entries = nodes[0].admin.own("GET", "audit", action="CreateFirstAdmin")["entries"]
    assert len(entries) == 1


def a_nexus_result_reaches_its_workflow(nodes):
    audited = lambda: len(nodes[0].admin.own("GET", "audit", action="CompleteNexusOperation").get("entries", []))
    # One id has one owner, so two of the results come to another node.
    workflow_id, before = str(uuid.uuid4()), audited()
    for node in nodes:
        w = Scene(nodes[0].admin)
        w.id = workflow_id
        w.begin(nexus.schedule(nexus.endpoint(w)))
        token = nexus.poll(w).request.start_operation.callback_header["temporal-callback-token"]
        headers = {"Nexus-Operation-State": "succeeded", "Temporal-Callback-Token": token}
        headers["Content-Type"] = "application/json"
        assert node.admin.http("POST", "/nexus/callback", b'"done"', headers).status == 200
        assert value_of(attributes(w.wait_for("NexusOperationCompleted")).result) == "done"
        w.close()
    assert audited() == before + 3


def a_session_and_wrong_passwords_count_everywhere(nodes):
    visitor = Visitor(nodes[0])
    assert visitor.sign_in(name="admin", password=ADMIN_PASSWORD)
    visitor.address = nodes[1].ui_address
    visitor.sign_out()
    form = {"name": uuid.uuid4().hex, "password": "wrong"}
    guess = lambda node: Visitor(node).open("/sign-in", form)
    with all_responsive(nodes):
        answers = [guess(node).text for node in [*nodes[:2] * 3, nodes[2]]]
    # A slow machine gains one guess in 30 seconds.
    assert "Too many wrong passwords" in answers[-1] and "Too many" not in answers[4]


def the_last_use_of_a_key_is_known_everywhere(nodes):
    with all_responsive(nodes):
        caller = nodes[0].admin.create_key("default:read")
        caller("CountWorkflowExecutions")
        nodes[1].admin.own("POST", f"principals/{caller.principal}/grant", {"grant": grants("*:read")[0]})
        principals = nodes[2].admin.own("GET", "principals")["principals"]
    assert [it for it in principals if it["name"] == caller.principal][0]["lastUseTime"]


def quotas_and_counts_are_those_of_all_nodes(nodes):
    admin = nodes[0].admin
    namespace = admin.create_namespace()
    callers = on_each(nodes, admin.create_key(f"{namespace}:write"))

    def limit(caller, **quota):
        with all_responsive(nodes):
            admin.own("POST", "quotas", {"namespace": caller.namespace, "quota": quota})

    def refusals(caller):
        return caller.rpc("ListQuotas", namespace=caller.namespace).json["quotas"][0].get("refused")

    for number, caller in enumerate(callers):
        start(caller, f"open-{number}")
    limit(callers[0], openExecutions=3)
    for caller in callers:
        assert_over_quota(nodes, partial(start, caller))
        start(caller, "open-0", "SignalWithStartWorkflowExecution", signal_name="end")

    callers = on_each(nodes, admin.create_key(f"{admin.create_namespace()}:read"))
    limit(callers[0], requestsPerSecond=0.001)
    callers[0]("CountWorkflowExecutions")
    with refused("RESOURCE_EXHAUSTED", detail="ResourceExhaustedFailure"):
        callers[0]("CountWorkflowExecutions")
    # A node waits only a moment for the others, so a busy machine may need a second look.
    assert eventually(lambda: refusals(callers[1])) == "1"
    assert_over_quota(nodes, partial(callers[1], "CountWorkflowExecutions"))

    def counts():
        for node in nodes:
            points = node.admin.own("GET", f"namespaces/{namespace}/statistics")["points"]
            assert sum(int(point.get("startedCount", 0)) for point in points) == 3
        label = namespace.replace("-", "_")
        open_ = [Scrape(node)("steadfast_workflows_open", namespace=label) for node in nodes]
        assert sum(count or 0 for count in open_) == 3
        return True

    eventually(counts)


@pytest.mark.parametrize(
    "parts",
    [
        pytest.param([there_is_one_first_admin, a_nexus_result_reaches_its_workflow], id="audit"),
        pytest.param([a_session_and_wrong_passwords_count_everywhere, the_last_use_of_a_key_is_known_everywhere], id="access"),
        pytest.param([quotas_and_counts_are_those_of_all_nodes], id="quotas"),
    ],
)
def test_it_does_not_matter_which_node_a_client_reaches(cluster, leases, parts):
    nodes = start_secured(cluster)
    with leases.same_members() as check:
        for node in nodes:
            node.admin = CheckingCaller(node.admin, check)
        for part in parts:
            part(nodes)


def test_one_node_sends_each_alert_and_the_next_one_goes_on(cluster, leases):
    with closing(Webhook()) as hook:
        nodes = start_secured(cluster, {"--alert-after": "200ms", "--alert-webhook": hook.url})
        with leases.same_members():
            # One after the other, so that only a write can cause each search. Most are on nodes that are not on duty.
            for count, error in enumerate("abc", 1):
                Scene(nodes[0].admin).begin(fail(error))
                hook.wait_for("Failed", count=count)
            first = on_duty(nodes)
        nodes.remove(first)
        with leases.same_members(but=[first]):
            first.child.terminate()
            first.child.wait()
            Scene(nodes[0].admin).begin(fail("the last one"))
            eventually(lambda: "the last one" in str(hook.alerts("Failed")) or None)
        assert len(hook.alerts("Failed")) == 4
