"""`steadfast site lost` lists exactly what the old site has acknowledged after the replication was cut."""

import base64
import json
from collections import Counter

import commands
import grpc
import updates
from client import HOUR, eventually, payloads, seconds
from moved import serving, steadfast
from own_server import free_port
from scene import Scene
from secured import ADMIN_KEY, ADMIN_PASSWORD, Caller
from sites import Sites

OPTIONS = {"--auth": True, "--admin-key": ADMIN_KEY, "--admin-password": ADMIN_PASSWORD}
EVENTS, LARGE = f"/e/{ADMIN_KEY}", "x" * 20_000


class Clients:
    """They note what a site acknowledges: its kind, its id, its name, and whether they must send it again."""

    def __init__(self, site):
        self.call, self.ledger = Caller(site.nodes[0], ADMIN_KEY), []

    def note(self, kind, id_, name=None, repeat=True):
        self.ledger.append((kind, id_, name, repeat))

    def post(self, path, body):
        reply = self.call.http("POST", path, body)
        assert reply.status == 200, reply.text
        return reply.json

    def scene(self, id_):
        scene = Scene(self.call)
        scene.id = scene.queue = id_
        return scene

    def start(self, id_, **fields):
        (scene := self.scene(id_)).start(**fields)
        self.note("start", id_, "T")
        return scene

    def signal(self, id_, name, *values):
        self.scene(id_).signal(name, *values)
        self.note("signal", id_, name)

    def delete(self, id_):
        self.call("DeleteWorkflowExecution", workflow_execution={"workflow_id": id_})
        eventually(lambda: not self.call("ListWorkflowExecutions", query=f"WorkflowId = '{id_}'").executions or None)

    def jobs(self, queue, operation, **arguments):
        return self.post(f"/jobs/v1/default/{queue}/{operation}", arguments)

    def add(self, queue, name, **options):
        self.jobs(queue, "add", name=name, **options)

    def work(self, queue):
        [job] = self.jobs(queue, "take", token="w", waitMs=30_000)["jobs"]
        self.jobs(queue, "complete", id=job["id"], token="w")
        return job

    def schedule(self, id_):
        action = {"workflow_id": id_, "workflow_type": {"name": "T"}, "task_queue": {"name": id_}}
        self.call("CreateSchedule", schedule_id=id_, schedule={"action": {"start_workflow": action}}, request_id=id_)


def before_the_cut(east):
    """Returns a workflow task that a worker still has. The last commits are about what the new site will remove."""
    east.call.create_key("default:read", name="revoked")
    east.call.create_key("default:read", name="revoked-later")
    east.schedule("kept")
    url = f"http://127.0.0.1:{free_port()}/"
    function = {"id": "shop-sync", "triggers": [{"event": "sync"}], "steps": {"step": {"runtime": {"url": url}}}}
    east.post("/fn/register", {"appName": "shop", "url": url, "functions": [function]})
    east.post(EVENTS, {"name": "kept"})
    east.start("both").step(commands.activity(type_="Charge"))
    east.start("updated").step()
    east.start("deleted")
    task = east.start("buffered").poll()
    east.signal("buffered", "kept")
    east.start("expired").step(commands.complete())
    for queue in ("mail", "done-there"):
        east.add(queue, "kept", keepCompleted={"count": 0})
    return task


def workflows_after_the_cut(east, task):
    east.start("new", input=payloads("order 7"))
    east.signal("both", "paid", 12)
    both = east.scene("both")
    both.complete_activity(both.poll_activity())
    east.note("activity-attempt", "both", "Charge", False)
    east.note("activity-result", "both", "Charge", False)

    # The history gets both signals now, but the first one had reached the standby.
    east.signal("buffered", "late")
    east.scene("buffered").complete(task)

    updated = east.scene("updated")
    answer = updates.send(updated, "u1", "ACCEPTED", "raise")
    task = updated.poll()
    updates.complete(updated, task, updates.accept(task, "u1"))
    answer.result()
    east.note("update", "updated", "raise")
    east.call("ResetWorkflowExecution", workflow_execution={"workflow_id": "buffered"}, workflow_task_finish_event_id=4, request_id="r")
    east.note("reset", "buffered")
    east.delete("deleted")
    east.note("deletion", "deleted", "T")

    alone = {"activity_type": {"name": "A"}, "task_queue": {"name": "nobody"}, "start_to_close_timeout": seconds(HOUR)}
    east.call("StartActivityExecution", activity_id="alone", request_id="r", **alone)
    east.note("activity-start", "alone", "A")
    east.schedule("nightly")
    east.note("schedule", "nightly")


def other_work_after_the_cut(east):
    east.add("mail", "welcome", data={"text": LARGE})
    east.note("job", "2", "welcome")
    east.work("mail")
    east.note("job-attempt", "1", None, False)
    east.note("job-result", "1", None, False)
    # This queue forgets its events, so only the rows of its jobs are left.
    east.jobs("short", "configure", set={"eventsMax": 0})
    for number in range(1, 4):
        east.add("short", "forgotten")
        east.note("job", str(number), "forgotten")

    [event] = east.post(EVENTS, {"name": "sync", "data": {"user": 7}})["ids"]
    east.note("event", event, "sync")
    [run] = eventually(lambda: east.call.own("GET", "namespaces/default/function-runs").get("runs"))
    east.note("function-run", run["id"], "shop-sync", False)

    assert east.call.rpc("DeletePrincipal", principal="key:revoked").status == 200
    east.note("registry", "revoked", "API key")
    east.call.create_key("default:read", name="fresh")
    east.note("registry", "fresh", "API key")
    east.call("RegisterNamespace", namespace="shop", workflow_execution_retention_period=seconds(86400))
    east.note("registry", None, "namespace")


def the_new_site_goes_on(west):
    """It writes other records at the same places, gives the same numbers to other jobs, and removes what both had."""
    eventually(lambda: west.scene("both").signal("other"), despite=[grpc.RpcError])
    west.start("later")
    west.delete("expired")
    west.add("mail", "other")
    west.work("done-there")
    west.post(EVENTS, {"name": "other"})
    west.call("DeleteSchedule", schedule_id="kept")
    assert west.call.rpc("DeletePrincipal", principal="key:revoked-later").status == 200


def lost(new, old, *flags, **more):
    return steadfast("site", "lost", "--store", new, "--old", old, *flags, **more)


def check_list(sites, ledger):
    found = json.loads(lost(sites.west.url, sites.east.url, "-o", "json"))
    assert Counter((it["kind"], it["id"], it["name"], it["mustRepeat"]) for it in found["lost"]) == Counter(ledger)
    return found


def check_details(found):
    by_name = {(it["kind"], it["name"] or it["id"]): it for it in found["lost"]}
    assert base64.b64decode(by_name["start", "T"]["input"]["payloads"][0]["data"]) == b'"order 7"'
    assert by_name["job", "welcome"]["input"] == {"text": LARGE} and by_name["job", "welcome"]["queue"] == "mail"
    assert by_name["event", "sync"]["input"]["data"] == {"user": 7}
    assert by_name["registry", "namespace"]["namespace"] == "shop"
    assert by_name["signal", "paid"]["namespace"] == "default"
    times = [it["time"] for it in found["lost"] if it["kind"] != "deletion"]
    assert all(times) and times == sorted(times)
    assert [it["subject"] for it in found["audit"] if it["action"] == "DeletePrincipal"] == ["Principal key:revoked"]


def check_refusals(sites):
    new, old = sites.west.url, sites.east.url
    assert "swapped" in lost(old, new, fails=True)
    assert "the same database" in lost(new, new.replace("postgres://", "postgresql://"), fails=True)
    assert "cannot connect" in lost(new, f"postgres://postgres@127.0.0.1:{free_port()}/x", fails=True)
    stranger = sites.west.postgres.url(sites.west.postgres.create_database())
    assert "has no tables" in lost(new, stranger, fails=True)
    with serving("--store", stranger):
        assert "different clusters" in lost(new, stranger, fails=True)


def test_the_list_is_the_ledger_of_the_old_site(tmp_path):
    with Sites(tmp_path) as sites:
        sites.start(options=OPTIONS)
        east = Clients(sites.east)
        task = before_the_cut(east)
        sites.catch_up()
        sites.cut()
        assert lost(sites.west.url, sites.east.url).startswith("Nothing is lost.")
        east.ledger.clear()
        workflows_after_the_cut(east, task)
        other_work_after_the_cut(east)

        # The old site still runs, and nobody has taken over.
        sites.west.promote()
        assert not check_list(sites, east.ledger)["isExact"]

        sites.east.kill()
        sites.west.run("take-over", "--other-site-is-stopped")
        sites.west.await_work()
        the_new_site_goes_on(Clients(sites.west))
        sites.east.postgres.start()
        sites.east.postgres.set("default_transaction_read_only", "on")
        found = check_list(sites, east.ledger)
        assert found["isExact"]
        check_details(found)
        text = lost(sites.west.url, sites.east.url)
        assert text.startswith(f"Lost: {sum(it[3] for it in east.ledger)} requests") and "revoked" in text
        check_refusals(sites)
