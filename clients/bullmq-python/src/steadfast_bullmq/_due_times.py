"""The next due time of a cron pattern in a time zone.

BullMQ pins croniter 2.0.7, which doubles or shifts a run on the day of a clock change. It is right in UTC, so this module gives it
only wall-clock times, and applies the zone itself. All times are in milliseconds.
"""

from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

from bullmq.job_scheduler import _to_millis, default_repeat_strategy
from bullmq.types import RepeatOptions

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
MILLISECOND = timedelta(milliseconds=1)
HOUR = 3_600_000


def repeat_strategy(millis: int, opts: RepeatOptions) -> int | None:
    """Replaces BullMQ's default strategy. A skipped or repeated local time runs once, unless the pattern has every hour."""
    pattern, zone_name = opts.get("pattern"), opts.get("tz")
    if not pattern or not zone_name or opts.get("immediately"):
        return default_repeat_strategy(millis, opts)

    def next_wall(wall: int) -> int:
        found = default_repeat_strategy(wall, {"pattern": pattern})
        assert found is not None, "a pattern has a next time, or croniter raises an error"
        return found

    after = max(millis, _to_millis(opts.get("startDate")) or 0)
    return (_follow if _has_every_hour(pattern) else _once)(next_wall, ZoneInfo(zone_name), after)


def _has_every_hour(pattern: str) -> bool:
    """Lets the pattern's parser decide, because `*/1` and `0-23` mean the same as `*`."""
    fields = pattern.split()
    if len(fields) < 5:
        return pattern == "@hourly"
    if fields[-4] == "*":
        return True
    hours: RepeatOptions = {"pattern": f"0 {fields[-4]} * * *"}
    return all(default_repeat_strategy(at, hours) == at + HOUR for at in range(HOUR, 25 * HOUR, HOUR))


def _offset(zone: ZoneInfo, instant: int) -> int:
    return ((EPOCH + instant * MILLISECOND).astimezone(zone).utcoffset() or timedelta()) // MILLISECOND


def _once(next_wall: Callable[[int], int], zone: ZoneInfo, after: int) -> int:
    """Python reads a skipped or repeated wall-clock time with the offset from before the change, so each has one instant."""
    wall = after + _offset(zone, after)
    while True:
        wall = next_wall(wall)
        instant = ((EPOCH + wall * MILLISECOND).replace(tzinfo=zone) - EPOCH) // MILLISECOND
        if instant > after:
            return instant


def _follow(next_wall: Callable[[int], int], zone: ZoneInfo, after: int) -> int:
    """As `_once`, but also runs in the second pass of a repeated hour, so that frequent work does not pause."""
    offset = _offset(zone, after)
    unchanged = next_wall(after + offset) - offset
    if _offset(zone, unchanged) == offset:
        return unchanged
    wall = unchanged + _offset(zone, unchanged)
    once = _once(next_wall, zone, after)
    return min(once, unchanged) if next_wall(wall - 1000) == wall else once
