"""The due times of a job scheduler on the days when a time zone's clocks change."""

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

BERLIN = ZoneInfo("Europe/Berlin")


@pytest.mark.parametrize(
    ("pattern", "start", "expected"),
    [
        ("0 6 * * *", "2037-03-28T07:00+01:00", ["03-29 06:00+0200", "03-30 06:00+0200"]),
        ("0 6 * * *", "2037-10-24T07:00+02:00", ["10-25 06:00+0100", "10-26 06:00+0100"]),
        ("30 2 * * *", "2037-03-28T07:00+01:00", ["03-29 03:30+0200", "03-30 02:30+0200"]),
        ("30 2 * * *", "2037-10-24T07:00+02:00", ["10-25 02:30+0200", "10-26 02:30+0100"]),
        ("0 0 */6 * * *", "2037-03-29T00:10+01:00", ["03-29 06:00+0200", "03-29 12:00+0200"]),
        ("*/30 * * * *", "2037-03-29T01:10+01:00", ["03-29 01:30+0100", "03-29 03:00+0200", "03-29 03:30+0200"]),
        ("*/30 * * * *", "2037-10-25T02:10+02:00", ["10-25 02:30+0200", "10-25 02:00+0100", "10-25 02:30+0100", "10-25 03:00+0100"]),
        ("30 0-23 * * *", "2037-10-25T02:10+02:00", ["10-25 02:30+0200", "10-25 02:30+0100", "10-25 03:30+0100"]),
        ("30 1-5 * * *", "2037-10-25T02:10+02:00", ["10-25 02:30+0200", "10-25 03:30+0100"]),
        ("0 * * * 1", "2037-03-28T07:00+01:00", ["03-30 00:00+0200", "03-30 01:00+0200"]),
        ("0 * * * 1", "2037-10-24T07:00+02:00", ["10-26 00:00+0100", "10-26 01:00+0100"]),
    ],
)
async def test_no_run_is_doubled_or_shifted(scene, pattern, start, expected):
    async def handle(job, token):
        pass

    scene.worker(handle)
    await scene.queue.upsertJobScheduler("report", {"pattern": pattern, "tz": "Europe/Berlin", "startDate": start})
    due = []
    for done in range(len(expected)):
        await scene.until(completed=done, delayed=1)
        [job] = await scene.queue.getJobs(["delayed"])
        due.append(f"{datetime.fromtimestamp(int(job.id.rsplit(':', 1)[1]) / 1000, BERLIN):%m-%d %H:%M%z}")
        await job.promote()
    assert due == expected
