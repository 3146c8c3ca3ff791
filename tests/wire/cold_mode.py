"""Runs pytest against a server whose closed runs are cold before any call reaches them."""

import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import uuid
from contextlib import closing
from pathlib import Path

import grpc
from client import CALL_TIMEOUT, Client, eventually
from cold import ColdServer

# The variable that tells the tests where the database is.
STORE = "WIRE_COLD_STORE"
# Without a cache, a run leaves memory when its close is durable. Otherwise the shard would keep its whole state.
NO_CACHE = ["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"]
_IS_COLD = """
    SELECT 1 FROM executions JOIN journal ON execution = number WHERE run_id = ? AND substr(bytes, 1, 5) = ?
"""


class ColdClient(Client):
    """Before a call that names a workflow, it waits until all closed runs of that workflow are cold."""

    def future(self, name, timeout=CALL_TIMEOUT, metadata=(), **fields):
        named = fields.get("execution") or fields.get("workflow_execution") or fields
        workflow_id = named.get("workflow_id") if isinstance(named, dict) else named.workflow_id
        if workflow_id:
            namespace = fields.get("namespace", self.namespace)
            eventually(lambda: self._is_cold(namespace, workflow_id), despite=(sqlite3.OperationalError,))
        return super().future(name, timeout, metadata, **fields)

    def _is_cold(self, namespace, workflow_id):
        query = f"WorkflowId = {json.dumps(workflow_id)} AND CloseTime IS NOT NULL"
        try:
            closed = self("ListWorkflowExecutions", namespace=namespace, query=query).executions
        except grpc.RpcError as error:
            # The test is about a bad name.
            if error.code() in (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.NOT_FOUND):
                return True
            raise
        with closing(sqlite3.connect(f"{Path(os.environ[STORE]).as_uri()}?mode=ro", uri=True)) as database:
            for run in closed:
                run_id = uuid.UUID(run.execution.run_id)
                assert database.execute(_IS_COLD, [run_id.bytes, b"\0cold"]).fetchone(), f"{run_id} is not cold"
        return True


def main():
    with tempfile.TemporaryDirectory() as folder, ColdServer(Path(folder), *NO_CACHE) as server:
        variables = {
            STORE: str(server.store),
            "STEADFAST_ADDRESS": server.address,
            "STEADFAST_HTTP_ADDRESS": server.http_address,
        }
        command = [sys.executable, "-m", "pytest", *sys.argv[1:]]
        return subprocess.run(command, env={**os.environ, **variables}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
