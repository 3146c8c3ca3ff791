"""Generated cron expressions, and their times by cronsim, which follows Debian's cron."""

import random
from datetime import UTC, datetime, timedelta
from importlib.resources import files
from itertools import islice, pairwise, takewhile
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

# A job scheduler only tells times that lie ahead.
START, END = datetime(2037, 1, 1, tzinfo=UTC), datetime(2039, 1, 1, tzinfo=UTC)
DAYS = ["SUN", "mon", "Tue", "wed", "THU", "fri", "sat"]
MONTHS = ["jan", "FEB", "Mar", "apr", "may", "jun", "jul", "aug", "sep", "OCT", "nov", "dec"]

# For a line with a star in its minute or hour, cronsim steps by whole hours from midnight. So it loses times after a change by
# half an hour, and invents some where midnight is skipped. Cron itself runs such a line whenever the clock matches.
MISREAD_ZONES = ["Australia/Lord_Howe", "America/Santiago", "Africa/Cairo", "America/Havana"]


def zone_of(name):
    """From the pinned package, because the machine's own rules may be old."""
    with files("tzdata.zoneinfo").joinpath(name).open("rb") as file:
        return ZoneInfo.from_file(file, name)


def field(draw, low, high, names=(), special=()):
    def text(value):
        return names[value - low] if value - low < len(names) and draw.random() < 0.3 else str(value)

    def item():
        first, last = map(text, sorted(draw.choices(range(low, high + 1), k=2)))
        step = draw.randint(1, high)
        return draw.choice([first, last, f"{first}-{last}", f"{first}-{last}/{step}", f"{first}/{step}", f"*/{step}", *special])

    return ",".join(item() for _ in range(draw.choice([1, 1, 1, 2, 3])))


def generated(seed):
    """Without end. Many have the hours and days on which clocks change."""
    draw = random.Random(seed)
    while True:
        weekday = draw.randint(0, 7)
        choices = [
            [0, 30, draw.randrange(60), field(draw, 0, 59)],
            [0, 1, 2, 23, "0-3", "0-23", "*", "*/2", field(draw, 0, 23), field(draw, 0, 23)],
            ["*", field(draw, 1, 31, special=["L", "LW"])],
            ["*", "*", "*", field(draw, 1, 12, MONTHS)],
            ["*", field(draw, 0, 7, DAYS, [f"{weekday}#{draw.randint(1, 5)}", f"{weekday}L"])],
        ]
        expression = " ".join(str(draw.choice(each)) for each in choices)
        try:
            if next(CronSim(expression, END), None):
                yield expression
        except CronSimError:
            # Its date never comes.
            continue


def before_changes(zone):
    """A time two to three hours before each clock change."""
    days = [START + timedelta(day) for day in range((END - START).days)]

    def changing(times):
        return [one for one, other in pairwise(times) if one.astimezone(zone).utcoffset() != other.astimezone(zone).utcoffset()]

    return [changing(day + timedelta(hours=hour) for hour in range(25))[0] - timedelta(hours=2) for day in changing(days)]


def times(expression, zone, after, count):
    """The first times after `after` and before END, in UTC."""
    has_star = any(part.startswith("*") for part in expression.split()[:2])
    if has_star and zone.key in MISREAD_ZONES:
        found = by_the_clock(expression, zone, after, count)
    else:
        found = (time.astimezone(UTC) for time in CronSim(expression, after.astimezone(zone)))
    return before_end(islice(found, count))


def before_end(found):
    return list(takewhile(lambda time: time < END, found))


def by_the_clock(expression, zone, after, count):
    """Each instant at which the clocks show a time that cronsim finds without a zone."""
    found = set()
    for shown in CronSim(expression, after.astimezone(zone).replace(tzinfo=None)):
        both = [shown.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1)]
        found.update(time for time in both if time.astimezone(zone).replace(tzinfo=None) == shown)
        if both[0] == both[1] and (len(found) >= count or both[0] >= END):
            break
    return sorted(found)
