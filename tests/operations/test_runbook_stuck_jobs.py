"""docs/operate/runbooks/stuck-jobs.md"""

from http_api import request
from runbook import Trial


async def test_stuck_jobs(tmp_path):
    with Trial("stuck-jobs", tmp_path) as trial:

        def call(operation, **arguments):
            address = trial.env["HTTP"].removeprefix("http://")
            key = {"Authorization": f"Bearer {trial.key('write')}"}
            return request("POST", f"/jobs/v1/default/mail/{operation}", arguments, key, address=address).json

        call("addMany", jobs=[{}] * 251)
        for job in call("take", token="t", count=250)["jobs"]:
            call("fail", id=job["id"], error="421 try later")
        call("pause")
        [found] = await trial.run_as_json("queues")
        assert (found["name"], found["isPaused"], found["waiting"], found["failed"]) == ("mail", True, 1, 250)
        assert "The queue mail is paused." in await trial.run("why", QUEUE="mail")
        await trial.run("resume")
        assert "421 try later" in await trial.run("errors")
        await trial.run("retry", flags=" --yes")
        [found] = await trial.run_as_json("queues")
        assert (found["isPaused"], found["waiting"], found["failed"]) == (False, 251, 0)
