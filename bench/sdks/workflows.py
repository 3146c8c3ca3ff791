"""The workflows of load.py. The sandbox imports this file again for each run, so it has nothing else."""

from datetime import timedelta

from temporalio import workflow

TIMEOUT = timedelta(minutes=1)


@workflow.defn(name="remote")
class Remote:
    @workflow.run
    async def run(self, number: int) -> int:
        return await workflow.execute_activity("step", number, start_to_close_timeout=TIMEOUT)


@workflow.defn(name="local")
class Local:
    @workflow.run
    async def run(self, number: int) -> int:
        return await workflow.execute_local_activity("step", number, start_to_close_timeout=TIMEOUT)
