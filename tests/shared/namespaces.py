"""Creates namespaces for tests, and a shared one with search attributes of every type."""

import grpc
from client import eventually, seconds

NAMESPACE = "wire-search-attributes"  # shared by all tests, and by later runs on the same server
TYPES = {"Text": 1, "Keyword": 2, "Int": 3, "Double": 4, "Bool": 5, "Datetime": 6, "KeywordList": 7}
CUSTOM = {f"My{name}": number for name, number in TYPES.items()}


def create(client):
    """Creates the namespace of the client, and waits until all services of the reference know it."""
    client("RegisterNamespace", workflow_execution_retention_period=seconds(86400))

    def known():
        try:
            client("ListWorkflowExecutions"), client("ListSchedules"), client("ListWorkers")
            # Without this call, the service that keeps the workers learns of the namespace only after a minute.
            client("RecordWorkerHeartbeat", worker_heartbeat=[])
            client("DescribeWorker", worker_instance_key="none")
        except grpc.RpcError as error:
            assert error.details() == "Worker none not found", error.details()
            return True

    eventually(known)


def patient(client, rpc, **fields):
    """Retries a call while the reference refuses it, because it allows only a few namespace changes per second."""

    def attempt():
        try:
            return client(rpc, **fields)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
                raise AssertionError(error.details()) from None
            raise

    return eventually(attempt, every=0.5)


def prepare(client):
    """Creates the shared namespace with one custom attribute of each type."""
    try:
        patient(
            client,
            "RegisterNamespace",
            namespace=NAMESPACE,
            workflow_execution_retention_period={"seconds": 86400},
        )
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.ALREADY_EXISTS:
            raise

    def add():
        try:
            patient(client, "AddSearchAttributes", namespace=NAMESPACE, search_attributes=CUSTOM)
            listed = client("ListSearchAttributes", namespace=NAMESPACE).custom_attributes
            return set(CUSTOM) <= set(listed) or None
        except grpc.RpcError as error:
            # Another process may be adding them, or the server may not know the namespace yet.
            assert error.code() in (
                grpc.StatusCode.NOT_FOUND,
                grpc.StatusCode.UNAVAILABLE,
                grpc.StatusCode.UNKNOWN,
                grpc.StatusCode.INTERNAL,
            ), error
            return None

    eventually(add, every=0.5)
