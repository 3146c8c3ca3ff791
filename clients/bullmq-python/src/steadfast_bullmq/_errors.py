"""The package's errors. Programs match on the types and texts of BullMQ's errors, so some refusals become those."""

import logging

import redis.exceptions
from bullmq import UnrecoverableError

log = logging.getLogger("steadfast_bullmq")


class RefusedError(Exception):
    """The server has refused a call. `code` is one of docs/reference/job-protocol.md#errors."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(code, message)
        self.code, self.message = code, message

    def __str__(self) -> str:
        return self.message


class UnreachableError(redis.exceptions.ConnectionError, ConnectionError):
    """The server has been away for too long. A call that was sent before may have taken effect."""


class UnsupportedError(NotImplementedError):
    """The program has asked for something that only Redis can do."""


_TEXTS = {
    "job-not-found": "Missing key for job {id}. {command}",
    "lock-lost": "Missing lock for job {id}. {command}",
    "wrong-state": "Job {id} is not in the {state} state. {command}",
    "pending-children": "Job {id} has pending dependencies. {command}",
    "parent-not-found": "Missing key for parent job {parent}. {command}",
    "lock-mismatch": "Lock mismatch for job {id}. Cmd {command} from {state}",
    "parent-taken": "The parent job {parent} cannot be replaced. {command}",
    "failed-children": "Cannot complete job {id} because it has at least one failed child. {command}",
    "scheduler-collision": "Cannot create job scheduler iteration - job ID already exists. {command}",
    "scheduler-busy": "Cannot create job scheduler iteration - current and next time slots already have jobs. {command}",
}


def as_bullmq(refusal: RefusedError, command: str, job_id: str = "", state: str = "active", parent: str | None = None) -> Exception:
    """`command` is the name of the Redis script that BullMQ's message would have."""
    if refusal.code == "active-jobs":
        return Exception("Cannot obliterate queue with active jobs")
    if refusal.code not in _TEXTS:
        return refusal
    # The script only looks among the delayed jobs.
    code = "wrong-state" if (command, refusal.code) == ("promote", "job-not-found") else refusal.code
    kind = UnrecoverableError if refusal.code == "failed-children" else TypeError
    return kind(_TEXTS[code].format(id=job_id, command=command, state=state, parent=parent))
