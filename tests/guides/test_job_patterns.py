"""The short pages with patterns for jobs. Each test runs a page's code, and checks what its prose promises."""

import re
import time
from datetime import datetime
from email.utils import formatdate
from zoneinfo import ZoneInfo

import pytest
from client import eventually
from http_api import request
from projects import ROOT
from reader import LANGUAGES
from snippets import GATED_HANDLER, endpoint, job_kind, pasting

pytestmark = pytest.mark.parametrize("language", LANGUAGES)

HOUR = 3_600_000
# The app and the module that the page takes for granted. The repository has Express without its types, and Starlette without
# FastAPI, whose `post` is therefore imitated.
APP = {
    "typescript": """import { createRequire } from 'node:module';
type Route = (request: { params: Record<string, string> }, response: { sendStatus(status: number): void }) => Promise<void>;
const app: { post(path: string, route: Route): void; listen(port: number, host: string, ready: () => void): void } =
  createRequire(%(express)r)('express')();
%(route)s
app.listen(%(port)d, '127.0.0.1', () => console.log('running on'));
""",
    "python": """import uvicorn
from starlette.applications import Starlette
from starlette.responses import JSONResponse
class App(Starlette):
    def post(self, path, status_code):
        def add(route):
            async def respond(request):
                return JSONResponse(await route(**request.path_params), status_code)
            self.add_route(path, respond, ["POST"])
        return add
app = App()
%(route)s
uvicorn.run(app, host="127.0.0.1", port=%(port)d)
""",
}
RECEIPTS = {
    "typescript": """import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { UnrecoverableError } from 'bullmq';
export async function sendReceipt(id: string) {
  if (existsSync('outage')) throw new UnrecoverableError('no mail server');
  console.log(`Receipt ${id}`);
  while (existsSync('hold')) await setTimeout(20);
  return { notJson: 1n };
}
""",
    "python": """import os, time
from bullmq import UnrecoverableError
def send_receipt(id):
    if os.path.exists("outage"):
        raise UnrecoverableError("no mail server")
    print(f"Receipt {id}")
    while os.path.exists("hold"):
        time.sleep(0.02)
    return object()
""",
}


def now():
    return time.time() * 1000


def test_rescheduling_jobs(tmp_path, language):
    with pasting("guides/rescheduling-jobs", tmp_path, language) as reader:
        functions = reader.snippet()

        def call(*calls):
            """Returns what each call has returned, as a truth value."""
            line = reader.pick("console.log('Returned', Boolean(await %s as unknown));\n", "print('Returned', bool(await %s))\n")
            output = reader.produce(functions + "".join(line % text for text in calls))
            return [value.lower() == "true" for value in re.findall(r"Returned (\w+)", output)]

        def remind(key, version, delay):
            return f"remind('{key}', {{'version': {version}}}, {delay})"

        cancels = ["cancel('dropped')"] * 2
        assert call(remind("a", 1, HOUR), remind("a", 2, 2 * HOUR), remind("dropped", 1, HOUR), *cancels)[-2:] == [True, False]
        [moved] = reader.jobs_in("delayed")
        assert moved["data"] == {"version": 2}
        assert moved["dueAt"] - moved["addedAt"] > 1.9 * HOUR

        reader.work(GATED_HANDLER[language])
        with reader.holding():
            call(remind("a", 3, 500))
            reader.has(1, "active")
            assert call(remind("a", 4, HOUR), "cancel('a')")[-1] is False

            call(remind("b", 1, HOUR))
            reader.jobs("emails/promote", id=reader.jobs_in("delayed")[0]["id"])
            call(remind("b", 2, HOUR))
            assert reader.jobs_in("waiting") == []
            assert [job["data"] for job in reader.jobs_in("delayed")] == [{"version": 2}]
            assert call("cancel('b')") == [True]
        [ran] = reader.has(1, "completed")
        [kept] = reader.has(1, "delayed")
        assert (ran["data"], kept["data"]) == ({"version": 3}, {"version": 4})
        assert kept["dueAt"] >= ran["finishedAt"] + HOUR
        assert call("cancel('a')") == [True]
        assert len(reader.jobs("emails/search")["jobs"]) == 1
        assert reader.worker.output.count("Running") == 1

        call(remind("a", 5, HOUR))
        [again] = reader.jobs_in("delayed")
        if language == "typescript":
            reader.produce(f"await (await queue.getJob('{again['id']}'))!.changeDelay({3 * HOUR});")
            assert reader.jobs_in("delayed")[0]["dueAt"] - now() > 2 * HOUR
        assert call("cancel('a')") == [True]

        reader.work(reader.snippet())
        with endpoint([429, 429, 200], {"Retry-After": "1"}) as url:
            reader.jobs("emails/add", name="limited", data={"url": url}, attempts=1)
            [limited] = [job for job in reader.has(2, "completed") if job["name"] == "limited"]
        assert limited["finishedAt"] - limited["addedAt"] >= 2000

        waits = {formatdate(time.time() + 3600, usegmt=True): HOUR, str(int(time.time())): 24 * HOUR}
        waits |= dict.fromkeys([formatdate(0, usegmt=True), "0", "-5", "soon"], 60_000)
        for header, wait in waits.items():
            with endpoint([429], {"Retry-After": header}) as url:
                reader.jobs("emails/add", name="postponed", data={"url": url})
                [postponed] = reader.has(1, "delayed")
            assert abs(postponed["dueAt"] - postponed["addedAt"] - wait) < 30_000, header
            reader.jobs("emails/remove", id=postponed["id"])

        with endpoint([500]) as url:
            reader.jobs("emails/add", name="broken", data={"url": url})
            assert "500" in reader.has(1, "failed")[0]["error"]


def test_existing_app(tmp_path, language):
    with pasting("guides/existing-app", tmp_path, language) as reader:
        reader.path("receipts").write_text(RECEIPTS[language])
        values = {"route": reader.snippet(), "port": reader.app_port, "express": str(ROOT / "package.json")}
        reader.follow()
        reader.start(APP[language] % values).prints("running on")

        def post(order):
            assert request("POST", f"/orders/{order}/receipt", b"", address=f"127.0.0.1:{reader.app_port}").status == 202

        post(7)
        post(7)
        assert [job["id"] for job in reader.jobs_in("waiting")] == ["receipt-7"]
        reader.run("./run worker")
        reader.has(1, "completed")
        post(7)

        outage = tmp_path / job_kind(language) / "outage"
        outage.touch()
        post(8)
        reader.has(1, "failed")
        outage.unlink()
        post(8)
        assert reader.jobs_in("failed") == []
        reader.has(2, "completed")

        reader.finishes_its_job_on_sigterm(lambda: post(9))
        assert re.findall(r"Receipt \d", reader.worker.output) == ["Receipt 7", "Receipt 8", "Receipt 9"]


def due_time(job_id):
    return int(job_id.rsplit(":", 1)[1])


def test_a_scheduler_follows_its_pattern_and_time_zone(tmp_path, language):
    with pasting("migrate/from-schedulers", tmp_path, language) as reader:
        declare = reader.snippet()

        def next_run(code):
            reader.start(reader.producer(code), "TZ=Asia/Tokyo").ends(0)
            [job] = reader.jobs_in("delayed")
            assert job["name"] == "report"
            return datetime.fromtimestamp(due_time(job["id"]) / 1000, ZoneInfo("Europe/Berlin"))

        assert f"{next_run(declare):%T}" == "06:00:00"
        assert f"{next_run(declare.replace('0 6 *', '30 0 6 *')):%T}" == "06:00:30"
        without_zone = re.sub(r", \S*tz\S* \S+Berlin.", "", declare)
        assert next_run(without_zone).astimezone(ZoneInfo(reader.pick("Asia/Tokyo", "UTC"))).hour == 6
        either = next_run(declare.replace("6 * * *", "6 1 * mon"))
        assert (either.day == 1 or either.weekday() == 0) and either.timestamp() - time.time() < 8 * 86_400
        first_monday = next_run(declare.replace("6 * * *", "6 * * mon#1"))
        assert first_monday.day <= 7 and first_monday.weekday() == 0

        assert "report" in reader.run("steadfast schedule list")
        reader.produce("await queue.removeJobScheduler('report')\n")
        assert reader.jobs_in("delayed") == []


def test_replicas_share_a_scheduler(tmp_path, language):
    with pasting("migrate/from-schedulers", tmp_path, language) as reader:
        declare = reader.snippet().replace("0 6 * * *", "* * * * * *")
        startup = reader.pick(
            f"import {{ Queue }} from 'bullmq';\nconst queue = new Queue('emails');\n{declare}await queue.close();\n"
            "const worker = new Worker('emails', handle, { connection: {} });\nconsole.log('The replica is ready');\n",
            f"from bullmq import Queue\nqueue = Queue('emails')\n{declare}worker = Worker('emails', handle)\nprint('The replica is ready')\n",
        )
        reader.write_worker(GATED_HANDLER[language], startup)

        def replica(number):
            reader.run(f"REPLICA={number} ./run worker")
            reader.worker.prints("The replica is ready")
            return reader.worker

        def runs(*workers):
            return sorted(due_time(job_id) for worker in workers for job_id in re.findall(r"Running (\S+)\n", worker.output))

        def overdue(milliseconds):
            pending = reader.jobs_in("delayed") + reader.jobs_in("waiting")
            return [due for job in pending if (due := due_time(job["id"])) < now() - milliseconds]

        both = [replica(1), replica(2)]
        began = now()
        eventually(lambda: sum(due > began for due in runs(*both)) >= 3)
        with reader.holding():
            reader.has(2, "active")

        reader.produce("await queue.setGlobalConcurrency(1)\n")
        with reader.holding():
            [held_up] = eventually(lambda: len(reader.jobs_in("active")) == 1 and overdue(1500))
        eventually(lambda: held_up in runs(*both))

        # A job that Ctrl-C interrupts would run again.
        reader.jobs("emails/pause")
        reader.has(0, "active")
        for worker in both:
            worker.interrupt()
        reader.jobs("emails/resume")
        assert len(set(runs(*both))) == len(runs(*both)), "a due time ran twice"

        [missed] = eventually(lambda: overdue(3000))
        returned = now()
        restarted = replica(3)
        eventually(lambda: any(due > returned for due in runs(restarted)))
        assert [due for due in runs(restarted) if due < returned] == [missed]
