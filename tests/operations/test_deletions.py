"""What keeps a typing error from destroying data (docs/operate/deletions.md)."""

import shutil

from client import refused
from cold import ColdServer, finished, run
from http_api import post


def test_a_protected_namespace_is_not_deleted(tmp_path):
    flags = ["--namespace", "trial", "--dynamic-config-value", 'worker.protectedNamespaces=["default", "biling"]']
    with ColdServer(tmp_path, *flags, cold=False) as server:
        [warning] = [line for line in server.log().splitlines() if "no namespace has" in line]
        assert "biling" in warning
        for named in ({}, {"namespace": "", "namespace_id": server.client("DescribeNamespace").namespace_info.id}):
            with refused("FAILED_PRECONDITION", contains="protected"):
                server.client("DeleteNamespace", **named)
        with refused("FAILED_PRECONDITION", contains="protected"):
            server.client("DeprecateNamespace")
        server.client("DeleteNamespace", namespace="trial")


def test_a_deprecation_can_be_undone(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        server.client("DeprecateNamespace")
        with refused("FAILED_PRECONDITION", detail="NamespaceInvalidStateFailure"):
            finished(server.client)
        server.client("UpdateNamespace", update_info={"state": "NAMESPACE_STATE_REGISTERED"})
        finished(server.client)


def test_no_copy_replaces_a_database_or_its_log(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        for command in (["backup"], ["export", "--live"]):
            for log in ("wal", "redo"):
                assert "belongs to a database" in run(*command, f"{server.store}-{log}", "-f", server.store, "--overwrite", code=1)
            run(*command, tmp_path / command[0], "-f", server.store)
        assert "belongs to a database" in run("restore", tmp_path / "backup", "-f", f"{server.store}-wal", "--replace", code=1)
        assert "belongs to a database" in run("import", tmp_path / "export", "-f", f"{server.store}-journal", code=1)
        finished(server.client)
    moved = shutil.copy(server.store, tmp_path / "moved")
    assert "database of a server" in run("backup", moved, "-f", tmp_path / "backup", "--overwrite", code=1)
    run("backup", tmp_path / "backup", "-f", server.store, "--overwrite")


def test_a_filter_that_is_empty_or_misspelt_does_not_match_all(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        finished(server.client)
        server.run("job", "add", "emails", "welcome")
        for flag in ("--name", "--error", "--text", "--id", "--before"):
            assert flag in server.run("job", "drain", "emails", flag, "", "--yes", code=1)
        for query in ({"visibilityQuery": ""}, {"visibilityQuery": " \n"}, {"visibilityQuerry": "WorkflowId = 'a'"}):
            batch = {"reason": "tidy", "deletionOperation": {}, **query}
            assert post("/api/v1/namespaces/default/batch-operations/b", batch, address=server.http_address).status == 400
        assert "welcome" in server.run("job", "list") and server.client("CountWorkflowExecutions").count == 1
