"""The times of schedules. The tests ask a server for the cases in the table of the engine's tests.

Run as a program, this file rewrites the table with the server's answers. Use the reference for this, and review the diff.
"""

import uuid
from datetime import datetime, timedelta
from fractions import Fraction
from pathlib import Path

import pytest
from google.protobuf.timestamp_pb2 import Timestamp

from client import IS_REFERENCE, Client, refused

TABLE = (
    Path(__file__).parents[2] / "crates" / "engine" / "testdata" / "schedule" / "spec.txt"
)


def cases():
    """Returns each case as (line, lines of the spec, range of times, expected lines)."""
    blocks = []
    spec, expected = None, None
    for number, line in enumerate(TABLE.read_text().splitlines(), 1):
        if line == "spec":
            spec, expected = [], None
        elif line == "----":
            expected = []
            times = spec.pop().split(" ")[1:]
            blocks.append((number, spec, times, expected))
        elif not line or line.startswith("#"):
            continue
        elif expected is None:
            spec.append(line)
        else:
            expected.append(line)
    return blocks


def stamp(text):
    """Parses a time in RFC 3339, with or without a fraction of a second."""
    out = Timestamp()
    out.FromJsonString(text)
    return out


def span(text):
    from google.protobuf.duration_pb2 import Duration

    out = Duration()
    out.FromNanoseconds(int(Fraction(text) * 1_000_000_000))
    return out


def a_range(text):
    values, _, step = text.partition("/")
    start, _, end = values.partition("-") if not values.startswith("-") else (values, "", "")
    return {"start": int(start), "end": int(end or 0), "step": int(step or 0)}


def spec_of(lines):
    spec = {}
    for line in lines:
        word, _, rest = line.partition(" ")
        if word == "differs":
            continue
        elif word == "cron":
            spec.setdefault("cron_string", []).append(rest)
        elif word == "zone":
            spec["timezone_name"] = rest
        elif word == "interval":
            interval, _, phase = rest.partition(" ")
            entry = {"interval": span(interval)}
            if phase:
                entry["phase"] = span(phase)
            spec.setdefault("interval", []).append(entry)
        elif word in ("calendar", "exclude"):
            fields = dict(field.split("=", 1) for field in rest.split())
            name = "calendar" if word == "calendar" else "exclude_calendar"
            spec.setdefault(name, []).append(fields)
        elif word == "structured":
            fields = (field.split("=", 1) for field in rest.split())
            fields = {name: [a_range(r) for r in ranges.split(",")] for name, ranges in fields}
            spec.setdefault("structured_calendar", []).append(fields)
        elif word in ("start", "end"):
            spec[word + "_time"] = stamp(rest)
        else:
            raise AssertionError(line)
    return spec


def create(client, spec):
    schedule_id = "spec-" + uuid.uuid4().hex
    action = {
        "start_workflow": {
            "workflow_id": schedule_id,
            "workflow_type": {"name": "W"},
            "task_queue": {"name": "q-" + schedule_id},
        }
    }
    client(
        "CreateSchedule",
        schedule_id=schedule_id,
        request_id=uuid.uuid4().hex,
        schedule={"spec": spec, "action": action, "state": {"paused": True}},
    )
    return schedule_id


def answer(client, spec, times):
    schedule_id = create(client, spec)
    try:
        listed = client(
            "ListScheduleMatchingTimes",
            schedule_id=schedule_id,
            start_time=stamp(times[0]),
            end_time=stamp(times[1]),
        )
        return [time.ToJsonString() for time in listed.start_time]
    finally:
        client("DeleteSchedule", schedule_id=schedule_id)


# The times of the reference in the cases that differ, by the last line of their spec.
REFERENCE_TIMES = {
    "zone Europe/Berlin": ["2026-10-25T01:00:00Z", "2026-10-25T02:59:00Z"],
    "zone Australia/Lord_Howe": ["2026-04-03T14:15:00Z", "2026-04-04T14:15:00Z", "2026-04-04T15:15:00Z", "2026-04-05T14:45:00Z"],
    "cron 0 9 * * 1-7": ["2027-01-02T09:00:00Z"],
    "cron 0 9 * * SUN#1": ["2027-01-03T09:00:00Z", "2027-01-10T09:00:00Z"],
    "cron 0 0 9 * * 7#2,tue,5#1 * # mixed": ["refused Year is not in range [2000-2100]"],
    "cron 0 9 * * SUN#6": ["2027-01-03T09:00:00Z"],
    "cron 0 9 * * SUN#L": ["2027-01-24T09:00:00Z", "2027-01-31T09:00:00Z"],
    "cron 0 9 * * * # steadfast: month-end=day": ["2027-02-27T09:00:00Z", "2027-02-28T09:00:00Z"],
    "cron TZ=Europe/Berlin 30 2 * * * # steadfast: clock-changes=once": ["2027-03-29T00:30:00Z"],
}


@pytest.mark.parametrize("spec, times, expected", [pytest.param(*case, id=f"line{number}") for number, *case in cases()])
def test_times(client, spec, times, expected):
    if IS_REFERENCE and "differs" in spec:
        expected = REFERENCE_TIMES[spec[-1]]
    if expected and expected[0].startswith("refused "):
        message = "Invalid schedule spec: " + expected[0].removeprefix("refused ")
        with refused("INVALID_ARGUMENT", message):
            create(client, spec_of(spec))
    else:
        assert answer(client, spec_of(spec), times) == expected


def rewrite(client):
    import grpc

    lines, spec, skipping = [], None, False
    for line in TABLE.read_text().splitlines():
        if line == "spec":
            spec = []
        elif line == "----":
            times = spec.pop().split(" ")[1:]
            lines.append(line)
            if "differs" in spec:
                spec = None
                continue
            try:
                lines += answer(client, spec_of(spec), times)
            except grpc.RpcError as error:
                lines.append("refused " + error.details().removeprefix("Invalid schedule spec: "))
            lines.append("")
            spec, skipping = None, True
            continue
        elif spec is not None and line:
            spec.append(line)
        if skipping and (not line or not (line.startswith("#") or line == "spec")):
            continue
        skipping = False
        lines.append(line)
    TABLE.write_text("\n".join(lines).rstrip("\n") + "\n")


def test_jitter_is_below_its_bound_and_always_the_same(client):
    spec = {"interval": [{"interval": span("3600")}], "jitter": span("1800")}
    schedule_id = create(client, spec)
    try:
        window = {"start_time": stamp("2026-11-22T00:00:00Z"), "end_time": stamp("2026-11-24T00:00:00Z")}
        ask = lambda: client("ListScheduleMatchingTimes", schedule_id=schedule_id, **window).start_time
        times = [time.ToDatetime() for time in ask()]
        assert len(times) in (47, 48)
        assert times == [time.ToDatetime() for time in ask()]
        offsets = [(time - datetime(2026, 11, 22)) % timedelta(hours=1) for time in times]
        assert max(offsets) < timedelta(seconds=1800)
        assert len(set(offsets)) > 40
    finally:
        client("DeleteSchedule", schedule_id=schedule_id)


@pytest.mark.ours
def test_specs_that_are_too_large_are_refused(client):
    calendars = [{"hour": str(number % 24)} for number in range(600)]
    largest = {"calendar": calendars, "exclude_calendar": calendars[:400]}
    schedule_id = create(client, largest)
    try:
        message = "Invalid schedule spec: it has 1200 calendars, cron strings, intervals and exclusions, and 1000 are allowed"
        too_large = {"calendar": calendars, "exclude_calendar": calendars}
        with refused("INVALID_ARGUMENT", message):
            create(client, too_large)
        schedule = client("DescribeSchedule", schedule_id=schedule_id).schedule
        schedule.spec.structured_calendar.extend(list(schedule.spec.structured_calendar))
        with refused("INVALID_ARGUMENT", message.replace("1200", "1600")):
            client("UpdateSchedule", schedule_id=schedule_id, schedule=schedule)
    finally:
        client("DeleteSchedule", schedule_id=schedule_id)


@pytest.mark.ours
def test_a_schedule_that_has_much_to_compute_is_described_listed_and_deleted(client):
    """The spec excludes every second so that the server must check each one, and asks for a century."""
    seconds = [{"second": second, "minute": "*", "hour": "*"} for second in ("0-57", "58,59")]
    century = {"start_time": stamp("1970-01-01T00:00:00Z"), "end_time": stamp("2096-01-01T00:00:00Z")}
    schedule_id = create(client, {"interval": [{"interval": span("1")}], "exclude_calendar": seconds})
    client("PatchSchedule", schedule_id=schedule_id, patch={"unpause": "go", "backfill_request": [century] * 100})
    assert not client("DescribeSchedule", schedule_id=schedule_id).info.future_action_times
    with refused("INVALID_ARGUMENT", contains="too many exclusions"):
        client("ListScheduleMatchingTimes", schedule_id=schedule_id, **century)
    client("DeleteSchedule", schedule_id=schedule_id)
    with refused("NOT_FOUND", detail="any"):
        client("DescribeSchedule", schedule_id=schedule_id)


if __name__ == "__main__":
    rewrite(Client())
