"""`steadfast schedule`, and the pages of recurring work and of logs as far as they need no browser."""

import html
import json
import os
import re
import urllib.parse
import urllib.request

import pytest
from client import PATIENCE, eventually
from crontabs import RARELY, steadfast
from own_server import Server, binary, free_port
from process import Process


@pytest.fixture(scope="module")
def server():
    port = free_port()
    with Server("--in-memory", "--ui-port", str(port)) as started:
        started.ui_address = f"127.0.0.1:{port}"
        yield started


def schedule(cron, name, when=RARELY):
    job = {"workflow_id": name, "workflow_type": {"name": name}, "task_queue": {"name": "jobs://work"}}
    body = {"spec": {"cron_string": [when]}, "action": {"start_workflow": job}}
    cron.client("CreateSchedule", schedule_id=name, request_id=name, schedule=body)


def take(cron):
    return eventually(lambda: cron.job("work", "take", token="t", waitMs=1000, lockMs=600_000)["jobs"])[0]["id"]


def answer(cron, *arguments):
    done = cron.cli("schedule", *arguments, "-o", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def refusal(cron, *arguments):
    done = cron.cli("schedule", *arguments)
    assert (done.returncode, done.stdout) == (1, "")
    return done.stderr


def said(cron, *arguments):
    """What `steadfast why` prints, in one line."""
    done = cron.cli("why", *arguments)
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


def page(cron, path):
    address = urllib.parse.urljoin(f"http://{cron.server.ui_address}/namespaces/{cron.namespace}/", path)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=PATIENCE) as reply:
        return reply.read().decode()


def link(text, name):
    found = re.search(f'href="([^"]*)">{name}<', text)
    return found and html.unescape(found[1])


def pages(cron, path, button):
    while path:
        text = page(cron, path)
        yield text
        path = link(text, button)


def test_a_line_of_a_crontab_shows_its_outcome_and_its_output(cron):
    assert "steadfast cron FILE" in page(cron, "schedules")
    lines = f"# steadfast: name=good\n{RARELY} echo dumped\n# steadfast: name=worse attempts=1\n{RARELY} exit 3\n"
    cron.start(cron.write(lines))
    assert answer(cron, "run", "crontab.good", "--wait")["run"]["outcome"] == "succeeded"
    failed = cron.cli("schedule", "run", "crontab.worse", "--wait")
    assert failed.returncode == 2 and "exit code 3" in failed.stdout

    assert [(it["id"], it["state"]) for it in answer(cron, "list")] == [("crontab.worse", "failing"), ("crontab.good", "ok")]
    assert [it["id"] for it in answer(cron, "list", "--problems")] == ["crontab.worse"]
    assert re.search(r"State +failing\nProblem +.*exit code 3", cron.cli("schedule", "show", "crontab.worse").stdout)
    assert "dumped\n" in cron.cli("schedule", "logs", "good").stdout
    assert re.findall('aria-label="Select crontab.(.*?)"', page(cron, "schedules")) == ["worse", "good"]

    shown = page(cron, "schedules/crontab.good")
    assert "Edit the file" in shown and not link(shown, "Change…")
    assert '<a href="#runs">1</a>' in shown, "the calendar counts the job"
    assert "dumped" in page(cron, link(shown, "Log"))
    [run] = answer(cron, "show", "crontab.good")["runs"]
    cron.job(run["queue"], "remove", id=run["id"])
    assert re.search("Succeeded.*no longer kept", page(cron, "schedules/crontab.good"))
    assert "no longer keeps" in refusal(cron, "logs", "crontab.good", "--run", run["id"])


def test_why_advises_a_line_with_commands_of_this_program(cron):
    cron.start(cron.write(f"# steadfast: name=a\n{RARELY} ./absent 2>/dev/null\n"))
    run = cron.run("crontab.a")
    why = said(cron, "crontab.a")
    assert "command not found" in why and f"steadfast schedule logs crontab.a --run {run['id']}" in why and "temporal" not in why
    assert "steadfast schedule run crontab.a --kind schedule" in why


def test_why_names_a_failed_run_after_a_pause_has_ended_the_problem(cron):
    cron.start(cron.write(f"# steadfast: name=a attempts=1\n{RARELY} exit 3\n"))
    cron.run("crontab.a")
    for verb in ("pause", "resume"):
        answer(cron, verb, "a")
        why = said(cron, "crontab.a", "--check")
        assert re.search(r"Its last run failed at \d.*exit code 3", why) and "Nothing is wrong" not in why


def test_why_takes_the_name_of_a_line(cron):
    cron.start(cron.write(f"# steadfast: name=backup\n{RARELY} true\n"))
    for named in (["backup"], ["--schedule-id", "backup"]):
        assert json.loads(said(cron, *named, "-o", "json"))["id"] == "crontab.backup"
    cron.start(cron.write(f"# steadfast: name=backup\n{RARELY} false\n", "other"))
    choices = re.search(r"did you mean (\S+) or (\S+)\?", cron.cli("why", "backup").stderr).groups()
    assert set(choices) == {"crontab.backup", "other.backup"}


def test_a_timeout_is_said_once_and_the_next_time_has_its_zone(cron):
    cron.start(cron.write(f"# steadfast: name=hang attempts=1 timeout=1s\n{RARELY} sleep 600\n"))
    assert cron.cli("schedule", "run", "hang", "--wait").stdout.count("timed out") == 1
    listed = steadfast("schedule", "list", *cron.flags, env=os.environ | {"TZ": "JST-9"}).stdout
    assert re.search(r"\d:\d\d JST ", listed)


def test_a_line_that_is_commented_out_is_paused_and_comes_back_with_its_runs(cron):
    def restart(text):
        cron.runners[-1].terminate()
        cron.start(cron.write(f"@yearly true\n{text}\n"))

    cron.start(cron.write(f"@yearly true\n# steadfast: name=old\n{RARELY} echo a\n"))
    run = cron.run("crontab.old")
    restart(f"#{RARELY} echo a")
    assert answer(cron, "show", "old")["state"] == "paused"
    restart(f"# steadfast: name=new\n{RARELY} echo a")
    assert (answer(cron, "show", "old")["state"], cron.ended_runs("crontab.old")) == ("ok", [run])
    assert "its first id, crontab.old" in refusal(cron, "show", "new")


def test_an_id_that_is_ambiguous_or_mistyped_changes_nothing(cron):
    schedule(cron, "nightly")
    cron.job("mail", "upsertScheduler", id="nightly", pattern=RARELY, job={})
    assert "add --kind schedule or --queue mail" in refusal(cron, "pause", "nightly")
    for typed in ("night", "nigthly"):
        assert "did you mean nightly?" in refusal(cron, "pause", typed)
    answer(cron, "pause", "nightly", "--queue", "mail")
    assert {it["kind"]: it["state"] for it in answer(cron, "list")} == {"schedule": "ok", "job-scheduler": "paused"}
    answer(cron, "resume", "nightly", "--kind", "job-scheduler")
    assert {it["state"] for it in answer(cron, "list")} == {"ok"}


def test_set_ends_a_warning_about_clock_changes(cron):
    schedule(cron, "nightly", "CRON_TZ=Europe/Berlin 30 2 * * *")
    assert "#warnings" in page(cron, "schedules") and 'id="warnings"' in page(cron, "schedules/nightly")
    changed = answer(cron, "set", "nightly", "--clock-changes", "once", "--grace", "2h")
    assert (changed["warnings"], changed["gracePeriodMs"]) == ([], 7_200_000)
    assert answer(cron, "set", "nightly", "--grace", "default")["gracePeriodMs"] >= 23 * 3_600_000


def test_a_followed_log_has_each_line_once_and_ends_with_its_run(cron):
    schedule(cron, "dump")
    answer(cron, "run", "dump")
    job = take(cron)
    with Process([binary(), "schedule", "logs", "dump", "--follow", *cron.flags]) as follower:
        cron.job("work", "log", id=job, line="\x1b[31mone\x1b[0m")
        follower.wait_until(follower.output)
        cron.job("work", "log", id=job, line="two", keep=1)
        cron.job("work", "fail", id=job, token="t", error="full")
        assert (follower.child.wait(PATIENCE), follower.output()) == (0, "one\ntwo\n")


def test_the_pages_and_the_file_of_a_long_log_have_all_of_it(cron):
    job = cron.job("work", "add")["id"]
    entries = ["\n".join(f"<b>{entry} {line}</b> {'größe' * 100}" for line in range(60)) for entry in range(30)]
    for entry in entries:
        cron.job("work", "log", id=job, line=f"\x1b[1m{entry}")
    path, whole = f"job-queues/work/jobs/{job}/log", "\n".join(entries) + "\n"

    def parts(start, button):
        return [html.unescape(re.search("<pre[^>]*>\n([^<]*)", text)[1]) for text in pages(cron, start, button)]

    backward = parts(path, "Earlier")
    assert len(backward) > 10
    assert "".join(reversed(backward)) == "".join(parts(f"{path}?from=0", "Later")) == page(cron, f"{path}.txt") == whole


def test_the_pages_of_the_list_have_each_row_once(cron):
    schedule(cron, "n-first")
    for number in range(55):
        cron.job("mail", "upsertScheduler", id=f"n-{number}", everyMs=86_400_000, job={})
    for start in ("schedules", "schedules?find=n-"):
        first, second = (re.findall('"Select (n-.*?)"', text) for text in pages(cron, start, "Next page"))
        assert (len(first), len(second), len({*first, *second})) == (50, 6, 56)


def test_a_line_without_a_runner_says_how_to_start_one(cron):
    path = cron.write(f"# steadfast: name=a\n{RARELY} true\n")
    runner = cron.start(path)
    eventually(lambda: "Nothing is wrong" in said(cron, "crontab.a"))
    runner.terminate()
    eventually(lambda: "No runner of its crontab" in said(cron, "crontab.a", "--check"))

    with Process([binary(), "schedule", "run", "a", "--wait", *cron.flags]) as waiter:
        waiter.wait_until(lambda: "steadfast cron FILE" in waiter.log())
        assert "Nothing is wrong" not in said(cron, "crontab.a")
        # A server that has just started still expects its workers.
        eventually(lambda: "is stuck: no runner" in said(cron, "crontab.a"), every=0.5)
        why = said(cron, "crontab.a")
        assert f"Start the runner with steadfast cron {cron.folder}/crontab" in why and "worker" not in why
        assert "steadfast cron FILE" in said(cron, "--job-queue", "cron-crontab")
        cron.start(path)
        assert (waiter.child.wait(PATIENCE), waiter.log().count("Waiting")) == (0, 1)


def test_an_overdue_run_that_has_no_worker_is_not_said_to_hang(cron):
    schedule(cron, "often", "* * * * * * *")
    eventually(lambda: re.search("is overdue.*No worker is connected to the queue work[.]", said(cron, "often")), every=0.5)
    assert "Does the run hang?" not in said(cron, "often")
    answer(cron, "pause", "often")
