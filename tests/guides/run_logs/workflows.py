from datetime import timedelta

from temporalio import workflow


@workflow.defn
class Order:
    @workflow.run
    async def run(self):
        workflow.logger.info("before")
        await workflow.execute_activity("charge", start_to_close_timeout=timedelta(minutes=1))
        workflow.logger.info("after")
