"""Whose crontab a file is, with `--classic` and without."""

import pytest
from client import eventually
from crontabs import RARELY
from held import LINE, Held, is_alive

pytestmark = pytest.mark.needs("linux")
TEXT = f"# A note\n# steadfast: name=logs\n{RARELY} true\n"


def started_on(runners):
    return [runner.log().count(": started") for runner in runners]


def test_each_machine_runs_its_own_classic_crontab(cron, machines):
    path = cron.write(TEXT, "rotate")
    runners = [cron.start(path, "--classic", env=machines.env(host)) for host in ("web1", "web2")]
    assert cron.ids() == ["rotate-web2.logs", "rotate.logs"]
    cron.run("rotate-web2.logs")
    assert started_on(runners) == [0, 1]
    record = cron.crontabs()["rotate-web2"]
    assert [(file["host"], file["path"]) for file in record["files"]] == [("web2", str(path))]
    assert record["lines"] == [{"scheduleId": "rotate-web2.logs", "number": 3, "name": "logs", "hasOverlapOption": True, "hasMail": True}]
    eventually(lambda: cron.crontabs()["rotate-web2"].get("runners") == [f"web2:{runners[1].child.pid}"])
    assert f"line 3 of {path} on web2" in cron.cli("schedule", "show", "rotate-web2.logs").stdout
    assert not cron.problems("CRONTAB_SHARED")


def test_a_classic_crontab_finds_its_schedules_after_a_rewrite_and_without_the_roster(cron, machines):
    for host in ("web1", "web2"):
        cron.start(cron.write(TEXT), "--classic", env=machines.env(host)).terminate()
    cron.job("crontabs", "obliterate")
    cron.start(cron.write("# steadfast: name=logs\n@yearly echo new\n"), "--classic", env=machines.env("web2"))
    assert cron.ids() == ["crontab-web2.logs", "crontab.logs"]
    assert cron.log(cron.run("crontab-web2.logs")) == ["new"]


@pytest.mark.parametrize(("flags", "count"), [(["--classic"], 2), (["--name", "crontab"], 1)])
def test_a_second_machine_is_a_problem_until_a_flag_says_what_is_meant(cron, machines, flags, count):
    path, hosts = cron.write(TEXT), ("web1", "web2")
    runners = [cron.start(path, env=machines.env(host)) for host in hosts]
    cron.run("crontab.logs")
    [problem] = eventually(lambda: cron.problems("CRONTAB_SHARED"))
    assert "@web1" in problem and "@web2" in problem and "@web1 has the crontab" in runners[1].log()
    for runner, host in zip(runners, hosts, strict=True):
        runner.terminate()
        cron.start(path, *flags, env=machines.env(host))
    eventually(lambda: not cron.problems("CRONTAB_SHARED"))
    assert (len(cron.ids()), len(cron.ended_runs("crontab.logs"))) == (count, 1)


def test_the_lines_of_a_crontab_that_gets_another_name_leave_a_notice(cron):
    cron.start(cron.write(TEXT), "--classic").terminate()
    cron.start(cron.write(TEXT), "--name", "shop")
    assert (cron.ids(), list(cron.crontabs())) == (["shop.logs"], ["shop"])
    eventually(lambda: [it for it in cron.problems("RECURRING_WORK_REMOVED") if "crontab.logs" in it])


def test_a_relative_path_goes_through_the_link_of_the_current_release(cron):
    current = cron.folder / "current"
    for release in ("1", "2"):
        current.unlink(missing_ok=True)
        current.symlink_to(cron.write(TEXT, f"{release}/my").parent)
        cron.start("my", "--classic", cwd=current, env={"PWD": str(current)}).terminate()
    assert cron.ids() == ["my.logs"]


def test_two_files_with_one_name_both_run(cron):
    for name in ("first", "second"):
        cron.start(cron.write(f"{RARELY} echo {name}\n", name), "--name", "web1")
    assert {line.split(".")[0]: cron.log(cron.run(line)) for line in cron.ids()} == {"web1": ["first"], "web1-second": ["second"]}


def test_classic_runs_overlap(cron):
    held = Held(cron)
    cron.start(held.path, "--classic")
    first = held.begin()
    eventually(lambda: cron.trigger(LINE) or held.pids("starts")[1:], every=1)
    assert is_alive(first)
    held.let_end()


@pytest.mark.parametrize("host", ["web1", pytest.param("web2", marks=pytest.mark.nightly)])
def test_a_classic_command_that_loses_its_runner_fails_and_does_not_run_again(cron, machines, host):
    held, flags = Held(cron), ["--classic", "--name", "crontab"]
    runner = cron.start(held.path, *flags, env=machines.env("web1"))
    held.begin()
    runner.kill()
    cron.start(held.path, *flags, env=machines.env(host))
    [run] = eventually(lambda: cron.ended_runs(LINE))
    assert (run["outcome"], "lost its runner" in run["error"], len(held.pids("starts"))) == ("RUN_OUTCOME_FAILED", True, 1)


def test_skips_are_a_problem_until_the_line_says_that_they_are_meant(cron):
    cron.start(cron.write("# steadfast: name=a\n@every 1s sleep 1.2\n"))
    [problem] = eventually(lambda: [it for it in cron.problems("SCHEDULE_MISSED_RUNS") if "has skipped" in it])
    assert "line 2 of" in problem
    cron.write("# steadfast: name=a overlap=skip\n@every 1s sleep 1.2\n")
    eventually(lambda: "unwantedSkipCount" not in cron.describe("crontab.a") and cron.crontabs()["crontab"]["lines"][0].get("hasOverlapOption"))
