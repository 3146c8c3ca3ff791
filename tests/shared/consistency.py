"""The reference updates its lists after it has answered. These checks, for `eventually`, hold when a list has caught up."""

from collections.abc import Iterable
from typing import Any

import grpc
from client import Client

RUNNING = 1
_ABSENT = (grpc.StatusCode.NOT_FOUND, grpc.StatusCode.INVALID_ARGUMENT)


def found(client: Client, rpc: str, **fields: Any) -> Any:
    """The answer, or None if there is no such thing."""
    try:
        return client(rpc, **fields)
    except grpc.RpcError as error:
        if error.code() in _ABSENT:
            return None
        raise


def described_run(client: Client, workflow_id: str, run_id: str = "") -> Any:
    return found(client, "DescribeWorkflowExecution", execution={"workflow_id": workflow_id, "run_id": run_id})


def _changing_fields(info: Any) -> tuple[object, ...]:
    attributes = info.search_attributes.indexed_fields
    values = {name: it.data for name, it in attributes.items() if it.data not in (b"null", b"[]") and not name.startswith("Steadfast")}
    return info.status, values, dict(info.memo.fields)


def workflow_is_listed(client: Client, workflow_id: str, run_ids: Iterable[str] = ()) -> bool:
    """The list has the current run and these runs, and shows all runs as they are."""
    rows = client("ListWorkflowExecutions", query=f"WorkflowId = '{workflow_id}'").executions
    listed = {row.execution.run_id: _changing_fields(row) for row in rows}
    for run_id in {"", *run_ids, *listed}:
        if described := described_run(client, workflow_id, run_id):
            info = described.workflow_execution_info
            row = listed.get(info.execution.run_id)
            assert row == _changing_fields(info), f"{workflow_id} is listed as {row}, and not as {_changing_fields(info)}"
    return True


def activity_is_listed(client: Client, activity_id: str) -> bool:
    rows = client("ListActivityExecutions", query=f"ActivityId = '{activity_id}'").executions
    listed = {row.run_id: row.status for row in rows}
    for run_id in {"", *listed}:
        if described := found(client, "DescribeActivityExecution", activity_id=activity_id, run_id=run_id):
            assert listed.get(described.info.run_id) == described.info.status, f"{activity_id} is listed as {listed}"
    return True
