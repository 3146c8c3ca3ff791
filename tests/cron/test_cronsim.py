"""Generated expressions have the times of cronsim: from the start of two years, and around each clock change in them."""

import json
import re
from datetime import UTC, datetime
from itertools import islice

import pytest
from crontabs import steadfast
from expressions import (
    END,
    MISREAD_ZONES,
    START,
    before_changes,
    before_end,
    generated,
    times,
    zone_of,
)

ZONES = ["UTC", "Europe/Berlin", "Europe/Dublin", "America/New_York", "Antarctica/Troll", "Asia/Kathmandu", *MISREAD_ZONES]

pytestmark = pytest.mark.parametrize(
    "name, count",
    [
        *[(name, 8) for name in ["Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"]],
        *[pytest.param(name, 300, marks=pytest.mark.nightly) for name in ZONES],
    ],
)


def test_a_crontab_in_its_check_and_on_the_server(cron, name, count):
    zone, expressions = zone_of(name), list(islice(generated(name), count))
    lines = [f"# steadfast: name=n{number}\n{expression} true\n" for number, expression in enumerate(expressions)]
    path = cron.write(f"CRON_TZ={name}\n" + "".join(lines))
    cron.start(path)
    for after, most in [(START, 800), *[(time, 50) for time in before_changes(zone)]]:
        check = steadfast("cron", path, "--check", "--from", after.isoformat(), "--times", most, "-o", "json")
        assert check.returncode == 0, check.stderr
        for number, (expression, line) in enumerate(zip(expressions, json.loads(check.stdout)["lines"], strict=True)):
            expected = times(expression, zone, after, most)
            assert before_end(map(datetime.fromisoformat, line["nextTimes"])) == expected, expression
            until = expected[-1] if len(expected) == most else END
            span = {"start_time": {"seconds": int(after.timestamp())}, "end_time": {"seconds": int(until.timestamp())}}
            matching = cron.client("ListScheduleMatchingTimes", schedule_id=f"crontab.n{number}", **span)
            assert before_end(time.ToDatetime(UTC) for time in matching.start_time) == expected, expression


def has_the_days_of_a_crontab(expression):
    """docs/reference/cron.md#syntax lists the two differences."""
    _, _, date, _, weekday = expression.split()
    return ("*" in (date, weekday) or "*" not in date + weekday) and not re.search(r"(^|,)\w+/", weekday)


def test_job_schedulers(cron, name, count):
    zone = zone_of(name)
    starts = [START, *before_changes(zone)]
    for number, expression in enumerate(islice(filter(has_the_days_of_a_crontab, generated(name)), count)):
        for after in starts:
            key, start = f"{number}-{after.date()}", int(after.timestamp()) * 1000 + 1
            made = cron.job("times", "upsertScheduler", id=key, pattern=expression, timeZone=name, startAt=start, job={"name": "a"})
            assert "id" in made, made
            [scheduler] = cron.job("times", "schedulers", id=key, withOutlook=True)["schedulers"]
            found = (datetime.fromtimestamp(time / 1000, UTC) for time in scheduler["outlook"]["nextTimes"])
            assert before_end(found) == times(expression, zone, after, 5), expression
