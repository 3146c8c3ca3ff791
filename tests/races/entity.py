"""The workflow that receives the messages of a load, and the ways in which its runs end."""

import asyncio
from enum import StrEnum

from sdk import HOUR, SECOND
from temporalio import workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError

MESSAGES_PER_CHECKPOINT = 5


class Ending(StrEnum):
    NEVER = "one_run"
    CONTINUE_AS_NEW = "continue_as_new"
    COMPLETION = "completion"
    RETRY = "retry"
    CRON = "cron"
    RUN_TIMEOUT = "run_timeout"

    @property
    def start_options(self):
        retry = RetryPolicy(initial_interval=SECOND / 5, backoff_coefficient=1)
        return {
            Ending.RETRY: {"retry_policy": retry},
            Ending.CRON: {"cron_schedule": "@every 1s"},
            Ending.RUN_TIMEOUT: {"retry_policy": retry, "run_timeout": 5 * SECOND},
        }.get(self, {})

    @property
    def keeps_state(self):
        """Whether a run can pass its state to the next one."""
        return self not in (Ending.COMPLETION, Ending.RUN_TIMEOUT)


def inherited():
    """What the previous run of a retry or of a cron has left."""
    if isinstance(failure := workflow.get_last_failure(), ApplicationError):
        return failure.details[0]
    return workflow.get_last_completion_result()


@workflow.defn
class Entity:
    """Notes each message. After every few, it has a checkpoint, and then ends its run if the ending is its own act."""

    @workflow.init
    def __init__(self, ending: Ending, seen: list[str]):
        self.seen = inherited() or seen
        self.checked = len(self.seen)

    @workflow.run
    async def run(self, ending: Ending, seen: list[str]) -> list[str]:
        while True:
            await workflow.wait_condition(lambda: len(self.seen) >= self.checked + MESSAGES_PER_CHECKPOINT)
            self.checked = len(self.seen)
            # Without the shield, the SDK drops a cancellation that comes together with the result.
            await asyncio.shield(workflow.execute_local_activity("checkpoint", start_to_close_timeout=HOUR))
            match ending:
                case Ending.CONTINUE_AS_NEW:
                    workflow.continue_as_new(args=[ending, self.seen])
                case Ending.RETRY:
                    raise ApplicationError("the run ends", self.seen)
                case Ending.COMPLETION | Ending.CRON:
                    return self.seen

    @workflow.signal
    def signal(self, message: str):
        self.seen.append(message)

    @workflow.update
    def update(self, message: str, is_valid: bool) -> str:
        self.seen.append(message)
        return message

    @update.validator
    def validate(self, message: str, is_valid: bool):
        if not is_valid:
            raise ApplicationError(message, type="Invalid")

    @workflow.query
    def query(self) -> list[str]:
        return self.seen
