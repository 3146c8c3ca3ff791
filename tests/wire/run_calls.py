"""All calls that name a run, with the other fields that they need so that the server looks for the run."""

import grpc
from client import payloads, seconds
from temporalio.api.workflowservice.v1 import service_pb2

METHODS = service_pb2.DESCRIPTOR.services_by_name["WorkflowService"].methods_by_name

WORKFLOW_CALLS = {
    "DeleteWorkflowExecution": {},
    "DescribeWorkflowExecution": {},
    "GetWorkflowExecutionHistory": {},
    "GetWorkflowExecutionHistoryReverse": {},
    "PauseActivity": {"id": "a"},
    "PauseWorkflowExecution": {"request_id": "r"},
    "PollWorkflowExecutionUpdate": {},
    "QueryWorkflow": {"query": {"query_type": "q"}},
    "RecordActivityTaskHeartbeatById": {"activity_id": "a"},
    "RequestCancelWorkflowExecution": {},
    "ResetActivity": {"id": "a"},
    "ResetStickyTaskQueue": {},
    "ResetWorkflowExecution": {"workflow_task_finish_event_id": 4, "request_id": "r"},
    "RespondActivityTaskCanceledById": {"activity_id": "a"},
    "RespondActivityTaskCompletedById": {"activity_id": "a"},
    "RespondActivityTaskFailedById": {"activity_id": "a"},
    "SignalWorkflowExecution": {"signal_name": "s", "input": payloads("foreign")},
    "TerminateWorkflowExecution": {},
    "UnpauseActivity": {"id": "a"},
    "UnpauseWorkflowExecution": {"request_id": "r"},
    "UpdateActivityOptions": {
        "id": "a",
        "activity_options": {"start_to_close_timeout": seconds(9)},
        "update_mask": {"paths": ["start_to_close_timeout"]},
    },
    "UpdateWorkflowExecution": {
        "request": {"meta": {"update_id": "u"}, "input": {"name": "u"}},
        "wait_policy": {"lifecycle_stage": "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED"},
    },
    "UpdateWorkflowExecutionOptions": {
        "workflow_execution_options": {},
        "update_mask": {"paths": ["versioning_override"]},
    },
}
ACTIVITY_CALLS = {
    "DeleteActivityExecution": {},
    "DescribeActivityExecution": {},
    "PauseActivityExecution": {},
    "PollActivityExecution": {},
    "RequestCancelActivityExecution": {},
    "ResetActivityExecution": {},
    "TerminateActivityExecution": {},
    "UnpauseActivityExecution": {},
    "UpdateActivityExecutionOptions": {
        "activity_options": {"start_to_close_timeout": seconds(9)},
        "update_mask": {"paths": ["start_to_close_timeout"]},
    },
}
OPERATION_CALLS = {
    "DeleteNexusOperationExecution": {},
    "DescribeNexusOperationExecution": {},
    "PollNexusOperationExecution": {},
    "RequestCancelNexusOperationExecution": {},
    "TerminateNexusOperationExecution": {},
}
# These are not served, or need a setting.
LEFT_OUT = {"TriggerWorkflowRule", "PollWorkflowExecutionTimeSkipping"}


def target(name, id_, run_id):
    """The fields of a call that name the run."""
    fields = METHODS[name].input_type.fields_by_name
    execution = {"workflow_id": id_, "run_id": run_id}
    for field in ("execution", "workflow_execution"):
        if field in fields:
            return {field: execution}
    if "update_ref" in fields:
        return {"update_ref": {"workflow_execution": execution, "update_id": "u"}}
    if name in ACTIVITY_CALLS:
        return {"activity_id": id_, "run_id": run_id}
    if name in OPERATION_CALLS:
        return {"operation_id": id_, "run_id": run_id}
    return execution


def reached(client, calls, id_, run_id):
    """Makes the calls, and returns those that do not get "not found"."""
    answers = {}
    for name, fields in calls.items():
        try:
            client(name, **target(name, id_, run_id), **fields)
            answers[name] = "done"
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.NOT_FOUND:
                answers[name] = f"{error.code().name} {error.details()}"
    return answers
