"""Archives through Temporal's API and its command line: lists and histories of runs whose retention has ended."""

import json
import os
import subprocess

import commands
from client import PATIENCE, Client, eventually, payload, refused, seconds
from cold import SHORT_RETENTION, ColdServer, finished, history_bytes
from scene import Scene

ON, OFF = "ARCHIVAL_STATE_ENABLED", "ARCHIVAL_STATE_DISABLED"


def temporal(server, *arguments):
    command = [os.environ["TEMPORAL"], *arguments, "--address", server.address, "--namespace", "shop"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done
    return done.stdout


def shop(server):
    """The client of a new namespace with archival."""
    client = Client(server.address, "shop")
    archival = {"history_archival_state": ON, "visibility_archival_state": ON}
    client("RegisterNamespace", workflow_execution_retention_period=seconds(86400), **archival)
    return client


def expire_all(client):
    client("UpdateNamespace", config={"workflow_execution_retention_ttl": seconds(1)})
    eventually(lambda: client("CountWorkflowExecutions").count == 0)


def archived(client, query="", page_size=0):
    runs, token = [], b""
    while True:
        page = client("ListArchivedWorkflowExecutions", query=query, page_size=page_size, next_page_token=token)
        runs += page.executions
        if not (token := page.next_page_token):
            return runs


def ids(runs):
    return [run.execution.workflow_id for run in runs]


def test_the_command_line_lists_and_shows_runs_after_their_retention(tmp_path):
    with ColdServer(tmp_path, *SHORT_RETENTION) as server:
        archival = ["--history-archival-state", "enabled", "--visibility-archival-state", "enabled"]
        temporal(server, "operator", "namespace", "create", *archival)
        client = Client(server.address, "shop")
        first, _ = (finished(client, f"parcel {number}", workflow_id=f"order-{number}") for number in (1, 2))
        show = ["workflow", "show", "--workflow-id", first.id, "--run-id", first.run_id]
        before = [temporal(server, *show), temporal(server, *show, "--output", "json")]
        expire_all(client)

        assert [temporal(server, *show), temporal(server, *show, "--output", "json")] == before
        assert "parcel 1" in before[0]
        listed = json.loads(temporal(server, "workflow", "list", "--archived", "--output", "json"))
        assert [run["execution"]["workflowId"] for run in listed] == ["order-2", "order-1"]
        table = temporal(server, "workflow", "list", "--archived", "--query", "WorkflowId = 'order-1'")
        assert "order-1" in table and "order-2" not in table


def test_a_list_of_archived_runs_has_the_rows_and_the_filters_of_a_list(tmp_path):
    with ColdServer(tmp_path, *SHORT_RETENTION) as server:
        client = shop(server)
        client("AddSearchAttributes", search_attributes={"Size": 3, "Tags": 7, "Note": 1})
        scenes = []
        for number in range(5):
            attributes = {"Size": payload(number), "Tags": payload([f"t{number % 2}"]), "Note": payload(f"gift no{number}")}
            fields = {"search_attributes": {"indexed_fields": attributes}, "memo": {"fields": {"m": payload(number)}}}
            scenes.append(finished(client, workflow_id=f"order-{number}", **fields))
        ended = Scene(client)
        ended.start(workflow_type={"name": "Other"})
        ended.terminate()
        closed = scenes[2].describe().workflow_execution_info.close_time.ToJsonString()
        queries = [
            "",
            "WorkflowId = 'order-1' OR WorkflowType = 'Other'",
            f"RunId = '{scenes[3].run_id}'",
            "WorkflowId STARTS_WITH 'order' AND Size NOT IN (0, 4)",
            "ExecutionStatus = 'Terminated'",
            f"CloseTime >= '{closed}' AND Tags = 't0'",
            f"CloseTime < '{closed}' ORDER BY CloseTime DESC",
            "Note = 'no3' OR Size IS NULL",
        ]
        expected = {query: list(client("ListWorkflowExecutions", query=query).executions) for query in queries}
        expire_all(client)

        for query, runs in expected.items():
            assert runs and archived(client, query) == runs == archived(client, query, page_size=2), query
        assert archived(client, "ExecutionStatus = 'Running'") == []
        assert ids(archived(client, "WorkflowTypeName = 'Other'")) == [ended.id]
        midnight = f"WorkflowId = 'order-2' AND CloseTime = '{closed[:10]}T00:00:00Z'"
        assert ids(archived(client, f"{midnight} AND SearchPrecision = 'Day'")) == ["order-2"]
        assert archived(client, midnight) == []
        with refused("INVALID_ARGUMENT", contains="'Day', 'Hour'"):
            archived(client, f"{midnight} AND SearchPrecision = 'Week'")
        for query, words in [("ORDER BY StartTime", "only one order"), ("SteadfastCron = true", "do not have"), ("Nope = 1", "Nope")]:
            with refused("INVALID_ARGUMENT", contains=words):
                archived(client, query)
        with refused("INVALID_ARGUMENT", "Invalid NextPageToken."):
            client("ListArchivedWorkflowExecutions", next_page_token=b"nonsense")
        with refused("INVALID_ARGUMENT", "PageSize is larger than allowed 10000."):
            archived(client, page_size=10_001)
        with refused("INVALID_ARGUMENT", "Namespace is not configured for visibility archival."):
            archived(server.client)


def test_the_history_of_a_run_that_is_gone_comes_from_the_archive(tmp_path):
    with ColdServer(tmp_path, *SHORT_RETENTION) as server:
        client = shop(server)
        scene = Scene(client)
        # More than fits on a page.
        scene.begin(*(commands.marker(big="x" * 800_000) for _ in range(3)), commands.complete("done"))

        def read(execution=None, **fields):
            return client("GetWorkflowExecutionHistory", execution=execution or scene.execution(), **fields)

        expected, first_page = history_bytes(scene), read(maximum_page_size=1)
        second_page = read(next_page_token=first_page.next_page_token)
        assert not first_page.archived
        expire_all(client)

        assert history_bytes(scene) == expected
        resumed = read(next_page_token=first_page.next_page_token, wait_new_event=True)
        assert resumed.archived and resumed.history == second_page.history and resumed.next_page_token
        close = read(history_event_filter_type="HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT", wait_new_event=True)
        assert [event.SerializeToString(deterministic=True) for event in close.history.events] == expected[-1:]
        assert close.archived and not close.next_page_token
        for fields in ({"skip_archival": True}, {"execution": scene.execution("")}):
            with refused("NOT_FOUND", detail="any"):
                read(**fields)
        with refused("NOT_FOUND", detail="any"):
            server.client("GetWorkflowExecutionHistory", execution=scene.execution())

        client("UpdateNamespace", config={"history_archival_state": OFF, "visibility_archival_state": OFF})
        assert history_bytes(scene) == expected


def test_only_an_archived_run_needs_the_bucket(tmp_path):
    with ColdServer(tmp_path, *SHORT_RETENTION) as server:
        client = shop(server)
        scene = finished(client)
        expire_all(client)
        away = server.buckets[0].rename(tmp_path / "away")

        with refused("UNAVAILABLE", contains=server.buckets[0].as_uri()):
            history_bytes(scene)
        with refused("UNAVAILABLE", contains=server.buckets[0].as_uri()):
            archived(client)
        other_run = scene.run_id[:-8] + "0" * 8
        for execution in (scene.execution(other_run), {"workflow_id": "other", "run_id": scene.run_id}):
            with refused("NOT_FOUND", detail="any"):
                client("GetWorkflowExecutionHistory", execution=execution)
        assert archived(client, "WorkflowId = 'other'") == []

        away.rename(server.buckets[0])
        assert ids(archived(client)) == [scene.id]
        server.run("cold", "purge", "--namespace", "shop", "--workflow-id", scene.id, "--yes")
        assert archived(client) == []
        with refused("NOT_FOUND", detail="any"):
            history_bytes(scene)
