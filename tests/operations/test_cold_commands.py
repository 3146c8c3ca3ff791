"""`steadfast cold check`, `recall`, `purge` and `find` (docs/operate/storage.md#move-old-histories-to-s3-the-cold-store)."""

import json

import commands
from client import eventually, refused
from cold import ColdServer, await_cold, cold_flags, finished, history_bytes, run
from scene import Scene
from secured import Secured, reason
from temporalio.client import WorkflowHistory
from terminal import Terminal


def found(server, *arguments):
    return json.loads(run("cold", "find", "--cold-store", server.buckets[0].as_uri(), "-o", "json", *arguments))


def test_find_needs_only_the_bucket(tmp_path):
    with ColdServer(tmp_path) as server:
        first, other = finished(server.client, workflow_id="order"), finished(server.client, workflow_type={"name": "U"})
        last = finished(server.client, workflow_id="order")
        histories = {scene.run_id: scene.events() for scene in (first, last)}
        server.await_cold(3)
    for file in tmp_path.glob("cold.db*"):
        file.unlink()

    def runs(*arguments):
        return [it["runId"] for it in found(server, *arguments)]

    assert runs() == [last.run_id, other.run_id, first.run_id]
    assert runs("order") == runs("--workflow-id", "order", "-n", "default") == [last.run_id, first.run_id]
    assert runs("--type", "U") == [other.run_id]
    assert runs("--limit", "1", "--after", "1h") == [last.run_id]
    assert runs("--before", "1h") == runs("-n", "other") == runs("nothing") == []
    find = ["cold", "find", "--cold-store", server.buckets[0].as_uri()]
    assert run(*find, other.id).splitlines()[1].split()[:3] == ["default", other.id, other.run_id]

    for run_id, events in histories.items():
        assert WorkflowHistory.from_json("order", run(*find, "--run-id", run_id, "--history")).events == events
    assert f"the last of 2 runs, {last.run_id}" in run(*find, "order", "--history")
    assert "no such workflow run" in run(*find, "nothing", "--history", code=1)
    assert "needs a workflow id" in run(*find, "--history", code=1)
    assert "--cold-store" in run("cold", "find", code=1)
    assert "wrong" in run("cold", "find", "--cold-store", (tmp_path / "wrong").as_uri(), code=1)
    pack = server.packs()[0]
    pack.write_bytes(pack.read_bytes()[9:])
    assert pack.name in run(*find, code=2)


def test_purge_erases_only_deleted_runs_and_asks_first(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        deleted, kept = finished(server.client), finished(server.client)
        before = history_bytes(kept)
        with server.restarted() as server:
            server.await_cold(2)
            assert "nothing to erase" in server.run("cold", "purge")
            assert kept.id in server.run("cold", "purge", "--workflow-id", kept.id, "--yes", code=2)
            assert "not found" in server.run("cold", "purge", "-n", "shop", code=1)
            server.client("DeleteWorkflowExecution", workflow_execution=deleted.execution())
            server.await_cold(1)

            counted = json.loads(server.run("cold", "purge", "--dry-run", "-o", "json"))
            assert (counted["dryRun"], counted["runs"], counted["packs"]) == (True, 1, 1)
            assert "pass --yes" in server.run("cold", "purge", code=1)
            for answer, code, left in [("n", 1, 2), ("y", 0, 1)]:
                with Terminal("cold", "purge", "--address", server.address, env={}) as terminal:
                    terminal.wait_for("would erase 1 run")
                    terminal.answer(answer)
                    assert terminal.end() == code, terminal.screen
                assert len(found(server)) == left
            assert len(server.packs()) == 1
            assert "nothing is missing or damaged" in server.run("cold", "check")
            with server.restarted() as server:
                assert history_bytes(kept, server.client) == before
                with refused("NOT_FOUND", detail="any"):
                    history_bytes(deleted, server.client)


def test_runs_move_again_when_a_recall_is_stopped(tmp_path):
    with ColdServer(tmp_path) as server:
        finished(server.client)
        server.await_cold(1)
        recalled = json.loads(server.run("cold", "recall", "-o", "json"))
        assert (recalled["state"], recalled["needsAttention"], server.cold_runs()) == ("done", False, 0)
        assert "move again" in server.run("cold", "recall", "--stop")
        server.await_cold(1)


def test_only_an_admin_of_all_namespaces_may_and_the_audit_log_has_it(tmp_path):
    server = Secured("--headless", "-f", tmp_path / "app.db", *cold_flags(tmp_path / "bucket"))
    try:
        scene = finished(server.admin)
        await_cold(tmp_path / "app.db", 1)
        tenant = server.admin.create_key("default:admin", "*:write")
        for rpc in ("CheckColdStore", "RecallColdRuns", "PurgeColdRuns"):
            assert "admin" in reason(tenant.rpc(rpc, {}))
            assert server.admin.rpc(rpc, {"nextPageToken": "AAAA"}).status == 400
        assert server.admin.rpc("PurgeColdRuns", {"workflowId": "w"}).status == 400
        for command in (["check"], ["purge", "-w", scene.id, "--yes"], ["recall"], ["adopt"]):
            assert "refuses" in tenant.run("cold", *command).stderr
            assert not server.admin.run("cold", *command).stderr.startswith("error")

        def entries():
            done = json.loads(server.admin.run("audit", "--outcome", "done", "-o", "json").stdout)
            return {(it["action"], it["subject"]) for it in done if "Cold" in it["action"]}

        wanted = {("CheckColdStore", "ColdStore"), ("PurgeColdRuns", f"Workflow {scene.id}"), ("RecallColdRuns", "ColdStore")}
        eventually(lambda: entries() == wanted | {("AdoptColdStore", "ColdStore")})
    finally:
        server.kill()


def test_an_empty_folder_in_the_place_of_the_bucket_is_noticed_and_fails_a_purge(tmp_path):
    with ColdServer(tmp_path) as server:
        finished(server.client)
        server.await_cold(1)
        server.stop()
    [pack] = server.packs()
    server.buckets[0].rename(tmp_path / "unmounted")
    with ColdServer(tmp_path) as server:
        eventually(lambda: pack.name in server.log())
        assert pack.name in server.run("cold", "purge", "--yes", code=2)


def test_the_search_goes_on_while_the_bucket_is_away(tmp_path):
    with ColdServer(tmp_path) as server:
        scene = Scene(server.client)
        scene.begin(commands.fail("no mailbox ada@example.com"))
        server.await_cold(1)
        found = server.run("find", "ada@example.com")
        assert scene.id in found and "may be missing" not in found
        server.stop()
    server.buckets[0].rename(tmp_path / "unmounted")
    with ColdServer(tmp_path) as server:
        assert scene.id in server.run("find", "no mailbox")
        assert "Results may be missing: the history of 1 workflow could not be read." in server.run("find", "ada@example.com")
        eventually(lambda: "a search cannot read the history of a workflow" in server.log())
