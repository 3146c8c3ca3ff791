"""What keeps a typing error from destroying data (docs/operate/deletions.md)."""

from client import refused
from cold import ColdServer, finished, run
from http_api import post


def test_a_protected_namespace_is_not_deleted(tmp_path):
    flags = ["--namespace", "trial", "--dynamic-config-value", 'worker.protectedNamespaces=["default"]']
    with ColdServer(tmp_path, *flags, cold=False) as server:
        for named in ({}, {"namespace": "", "namespace_id": server.client("DescribeNamespace").namespace_info.id}):
            with refused("FAILED_PRECONDITION", contains="protected"):
                server.client("DeleteNamespace", **named)
        with refused("FAILED_PRECONDITION", contains="protected"):
            server.client("DeprecateNamespace")
        server.client("DeleteNamespace", namespace="trial")


def test_no_copy_replaces_a_log_of_a_database(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        for command in (["backup"], ["export", "--live"]):
            for log in ("wal", "redo"):
                assert "belongs to a database" in run(*command, f"{server.store}-{log}", "-f", server.store, "--overwrite", code=1)
        finished(server.client)


def test_a_filter_that_is_empty_or_misspelt_does_not_match_all(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        finished(server.client)
        server.run("job", "add", "emails", "welcome")
        for flag in ("--name", "--error", "--text", "--id", "--before"):
            assert flag in server.run("job", "drain", "emails", flag, "", "--yes", code=1)
        for query in ({"visibilityQuery": ""}, {"visibilityQuerry": "WorkflowId = 'a'"}):
            batch = {"reason": "tidy", "deletionOperation": {}, **query}
            assert post("/api/v1/namespaces/default/batch-operations/b", batch, address=server.http_address).status == 400
        assert "welcome" in server.run("job", "list") and server.client("CountWorkflowExecutions").count == 1
