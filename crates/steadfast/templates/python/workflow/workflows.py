from datetime import timedelta

from temporalio import activity, workflow


@activity.defn
async def say(text: str) -> None:
    print(text)


@workflow.defn
class Greet:
    @workflow.run
    async def run(self, name: str) -> str:
        limit = timedelta(seconds=10)
        await workflow.execute_activity(say, f"Hello, {name}!", start_to_close_timeout=limit)
        await workflow.sleep(5)
        await workflow.execute_activity(say, f"Goodbye, {name}!", start_to_close_timeout=limit)
        return f"Greeted {name}"
