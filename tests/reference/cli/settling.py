"""The work that a server and its workers do after a command. A player waits for it, so that the next one finds one state."""

import re
from collections import defaultdict
from itertools import pairwise

from client import Client
from consistency import (
    RUNNING,
    activity_is_listed,
    described_run,
    found,
    workflow_is_listed,
)

_BATCH_ID = re.compile(r'(?:job ID: |"batchJobId": ?")([\w-]+)')


class Settling:
    """Remembers what the commands have named. Its checks are for `eventually`."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.named: defaultdict[str, set[str]] = defaultdict(set)
        self.last: dict[str, str] = {}
        self.batches: list[str] = []

    def note(self, arguments: list[str], output: str) -> None:
        self.last = {flag: value for flag, value in pairwise(arguments) if value}
        for flag, value in self.last.items():
            self.named[flag].add(value)
        self.batches += _BATCH_ID.findall(output)

    def is_ready_for(self, arguments: list[str], has_workers: bool) -> bool:
        if has_workers and "-w" in self.last:
            self._check_worker(self.last["-w"])
        if "--deployment-name" in self.last:
            self._check_deployment(self.last["--deployment-name"])
        if {"list", "count", "-q"} & set(arguments):
            self._check_lists(arguments[0], has_workers)
        return True

    def _check_worker(self, workflow_id: str) -> None:
        if run := described_run(self.client, workflow_id):
            info = run.workflow_execution_info
            if info.status == RUNNING and info.task_queue == "work":
                assert info.history_length > 1 and not run.HasField("pending_workflow_task"), f"{workflow_id} waits for its worker"

    def _check_deployment(self, name: str) -> None:
        if described := found(self.client, "DescribeWorkerDeployment", deployment_name=name):
            info = described.worker_deployment_info
            for summary in info.version_summaries:
                version = self.client("DescribeWorkerDeploymentVersion", deployment_version=summary.deployment_version)
                own = version.worker_deployment_version_info
                assert (own.status, own.drainage_info.status) == (summary.status, summary.drainage_status), f"{summary.version} lags"
            listed = {row.name: row.routing_config for row in self.client("ListWorkerDeployments").worker_deployments}
            assert listed.get(name) == info.routing_config, f"the list lacks the routing of {name}"

    def _check_lists(self, subject: str, has_workers: bool) -> None:
        rows = self.client("ListWorkflowExecutions").executions
        for workflow_id in self.named["-w"] | {row.execution.workflow_id for row in rows if row.status == RUNNING}:
            if has_workers:
                self._check_worker(workflow_id)
            workflow_is_listed(self.client, workflow_id)
        if subject == "activity":
            for activity_id in self.named["-a"]:
                activity_is_listed(self.client, activity_id)
        if subject == "schedule":
            assert all(row.info.HasField("spec") for row in self.client("ListSchedules").schedules), "a schedule is listed without its spec"
        if self.batches:
            ended = {row.job_id for row in self.client("ListBatchOperations").operation_info if row.state != RUNNING}
            assert ended >= set(self.batches), "a batch is not listed as ended"
