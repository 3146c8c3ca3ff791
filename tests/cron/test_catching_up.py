"""What becomes of the times that pass while a server or a runner is down."""

import pytest
from client import eventually
from crontabs import IN_STEP, Cron
from one_work import outcomes
from own_server import Server

pytestmark = pytest.mark.needs("linux")
# The lines are not in the order of their times, and the earlier ones take longer.
NIGHT = {"start": (3, 0), "stop": (1, 0.6), "backup": (2, 0.3)}


def write_night(folder, options=""):
    # With several attempts, the first one of all fails.
    first = "! mkdir tried && " if "attempts" in options else ""
    lines = [f"# steadfast: name={name} {options}\n0 {hour} * * * sleep {span}; {first}echo {name} >>ran\n" for name, (hour, span) in NIGHT.items()]
    (folder / "ran").touch()
    (folder / "night").write_text(f"HOME={folder}\n" + "".join(lines))
    return folder / "night"


def ended(cron):
    """The outcome of the latest run of each line, once none is open."""
    latest = {name: (outcomes(cron.describe(f"night.{name}")) or ["OPEN"])[0] for name in NIGHT}
    return "OPEN" not in latest.values() and latest


@pytest.mark.parametrize(
    ("flags", "options", "ran"),
    [
        ([], "", ["stop", "backup", "start"]),
        ([], "attempts=2 backoff=2s", ["stop", "backup", "start"]),
        ([], "catch-up=10h30m", ["backup", "start"]),
        (["--cron-classic"], "", []),
    ],
)
def test_after_an_outage_of_the_server(tmp_path, machines, flags, options, ran):
    machines.advance_to(18, 0)
    flags = ["--headless", "-f", tmp_path / "db", "--cron", write_night(tmp_path, options), *flags]
    with Server(*flags, env=machines.env()) as first:
        first.wait_until(lambda: IN_STEP in first.log())
        first.terminate()
    machines.advance(42 * 3600)
    with Server(*flags, env=machines.env()) as second:
        cron = Cron(second, tmp_path)
        assert eventually(lambda: ended(cron)) == {name: "SUCCEEDED" if name in ran else "MISSED" for name in NIGHT}
        assert (tmp_path / "ran").read_text().split() == ran
        eventually(lambda: len(cron.problems("SCHEDULE_MISSED_RUNS")) == len(NIGHT) - len(ran))


@pytest.mark.parametrize(("flags", "ran"), [([], ["stop", "backup", "start"]), (["--classic"], [])])
def test_after_an_outage_of_the_runners(tmp_path, machines, flags, ran):
    machines.advance_to(0, 30)
    path, flags = write_night(tmp_path), [*flags, "--name", "night"]
    with Server("--headless", "--in-memory", env=machines.env()) as server, Cron(server, tmp_path) as cron:
        cron.start(path, *flags, env=machines.env()).terminate()
        for name in ("stop", "backup", "start"):
            machines.advance_to(NIGHT[name][0], 0, 1)
            eventually(lambda name=name: outcomes(cron.describe(f"night.{name}")))
        machines.advance_to(12, 0)
        for host in ("web1", "web2"):
            cron.start(path, *flags, env=machines.env(host), wait=False)
        assert eventually(lambda: ended(cron)) == dict.fromkeys(NIGHT, "SUCCEEDED" if ran else "MISSED")
        assert (tmp_path / "ran").read_text().split() == ran


def test_a_run_that_waits_for_an_earlier_one_is_late_and_is_missed_when_its_limit_ends(tmp_path, machines):
    machines.advance_to(0, 30)
    rows = ["name=stop\n0 1 * * * sleep 600", "name=backup catch-up=2h\n0 2 * * * true", "name=start\n0 3 * * * true"]
    (tmp_path / "night").write_text("".join(f"# steadfast: {row}\n" for row in rows))
    flags = ["--headless", "-f", tmp_path / "db", "--cron", tmp_path / "night"]
    with Server(*flags, env=machines.env()) as first:
        first.wait_until(lambda: IN_STEP in first.log())
        first.terminate()
    machines.advance_to(3, 59, 45)
    with Server(*flags, env=machines.env()) as second:
        cron = Cron(second, tmp_path)
        eventually(lambda: "lateRun" in cron.describe("night.start"))
        eventually(lambda: outcomes(cron.describe("night.backup")) == ["MISSED"])
        assert (second.log().count(": started"), cron.describe("night.stop")["state"]) == (1, "RECURRING_STATE_OK")


def test_a_shorter_jitter_loses_no_run_that_waits_for_it(tmp_path, machines):
    machines.advance_to(1, 59)
    with Server("--headless", "--in-memory", env=machines.env()) as server, Cron(server, tmp_path) as cron:
        cron.start(cron.write("RANDOM_DELAY=600\n0 2 * * * echo ran\n"), env=machines.env())
        [line] = cron.ids()
        machines.advance_to(2, 0, 5)
        cron.write("0 2 * * * echo ran\n")
        assert eventually(lambda: outcomes({"runs": cron.ended_runs(line)})) == ["SUCCEEDED"]
