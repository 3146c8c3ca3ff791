"""What a command gets from its runner, and what becomes of its output and its end."""

import os
import pwd
import re
import signal
import subprocess

import pytest
from client import PATIENCE, eventually
from crontabs import IN_STEP, RARELY, Cron
from held import LINE, Held, is_alive, write_line
from own_server import binary, started
from process import Process

pytestmark = pytest.mark.needs("linux")
QUEUE = "cron-crontab"


def run_line(cron, command, options=""):
    cron.start(write_line(cron, command, options))
    return cron.run(LINE)


def test_a_command_has_crons_environment_and_nothing_of_the_runner(cron):
    command = "env >variables; pwd; ulimit -n; cat; ls /proc/self/fd; grep SigIgn /proc/self/status%one%two%"
    path = write_line(cron, command, variables="COLOUR=dark red")
    parent = ["sh", "-c", """trap '' USR1 QUIT; ulimit -S -n 300; exec "$@" 7</dev/null""", "sh"]
    with Process([*parent, binary(), "cron", path, *cron.flags], env=os.environ | {"SECRET": "1"}) as runner:
        runner.wait_until(lambda: IN_STEP in runner.log())
        *lines, ignored = cron.log(cron.run(LINE))
        runner.wait_until(lambda: f"{LINE}: started" in runner.log() and f"{LINE}: succeeded" in runner.log())
    # `ls` opens the fourth descriptor, and the C library keeps the signals above 31.
    assert lines == [str(cron.folder), "300", "one", "two", "0", "1", "2", "3"]
    assert int(ignored.split()[1], 16) % (1 << 31) == 0
    variables = dict(line.split("=", 1) for line in (cron.folder / "variables").read_text().splitlines())
    assert variables.keys() - {"PWD", "SHLVL", "_"} == {"COLOUR", "HOME", "LOGNAME", "PATH", "SHELL", "USER"}
    assert (variables["COLOUR"], variables["LOGNAME"]) == ("dark red", pwd.getpwuid(os.geteuid()).pw_name)


def test_a_job_chooses_nothing_but_a_line(cron):
    cron.start(write_line(cron, 'echo "$0" "$@"; env; cat'))
    cron.job(QUEUE, "add", name=LINE, id="marked", data={"command": "echo marked", "env": {"A": "marked"}})
    cron.job(QUEUE, "add", name="touch marked", id="unknown")
    eventually(lambda: [job["state"] for job in cron.job(QUEUE, "get", ids=["marked", "unknown"])["jobs"]] == ["completed", "failed"])
    log = cron.log({"jobQueue": QUEUE, "id": "marked"})
    assert log[0] == "/bin/sh" and "marked" not in str(log)
    assert not (cron.folder / "marked").exists()


def test_only_root_runs_a_command_as_another_user(cron):
    path = cron.write(f"# steadfast: name=line\n{RARELY} nobody id >/dev/stderr\n")
    if os.geteuid() == 0:
        cron.start(path, "--system", extra_groups=[0, 4])
        assert cron.log(cron.run(LINE)) == subprocess.check_output(["id", "nobody"], text=True).splitlines()
    else:
        refused = cron.cli("cron", path, "--system")
        assert refused.returncode != 0 and "only root" in refused.stderr


@pytest.mark.parametrize(("end", "error"), [("exit 3", "exit code 3"), ("kill -9 $$", "ended by signal 9 (SIGKILL)")])
def test_the_error_has_the_cause_and_the_last_words(cron, end, error):
    run = run_line(cron, f"echo one; echo two >&2; printf three; {end}", "attempts=1")
    assert (run["outcome"], run["error"]) == ("RUN_OUTCOME_FAILED", f"{error}: one | two | three")
    assert cron.log(run) == ["one", "two", "three"]


@pytest.mark.parametrize(("code", "outcome"), [(0, "SUCCEEDED"), (1, "SUCCEEDED"), (2, "FAILED")])
def test_an_option_names_the_good_exit_codes(cron, code, outcome):
    assert run_line(cron, f"exit {code}", "exit-codes=0,1")["outcome"] == f"RUN_OUTCOME_{outcome}"


@pytest.mark.nightly
def test_a_flood_of_output_is_cut_in_bounded_memory(cron):
    run = run_line(cron, "grep VmHWM /proc/$PPID/status; yes | head -c 100000000; grep VmHWM /proc/$PPID/status")
    log = cron.log(run)
    assert len(log) == 10_202 and "left out" in log[10_001]
    before, after = (int(re.search(r"\d+", line)[0]) for line in (log[0], log[-1]))
    assert after - before < 30_000


@pytest.mark.nightly
def test_a_child_in_the_background_outlives_the_run_and_the_runner(cron):
    try:
        run = run_line(cron, "(until [ -e go ]; do sleep 0.2; done; echo late; touch lived) &")
        assert cron.runners[0].terminate() == 0
    finally:
        (cron.folder / "go").touch()
    assert run["outcome"] == "RUN_OUTCOME_SUCCEEDED"
    eventually((cron.folder / "lived").exists)


@pytest.mark.parametrize("first", ["", pytest.param("trap '' TERM;", marks=pytest.mark.nightly)])
def test_a_timeout_ends_all_processes(cron, first):
    # `timeout` makes a process group of its own.
    run = run_line(cron, f"{first} sleep 600 & echo $!; timeout 600 sleep 600 & echo $!; wait", "timeout=2s attempts=1")
    assert run["outcome"] == "RUN_OUTCOME_TIMED_OUT"
    assert [is_alive(pid) for pid in cron.log(run)] == [False, False]


def test_output_comes_at_once_and_a_lost_lock_ends_the_command(cron):
    held = Held(cron)
    cron.start(held.path)
    pid = held.begin()
    [job] = cron.job(QUEUE, "list", state="active")["jobs"]
    eventually(lambda: cron.log({"jobQueue": QUEUE, "id": job["id"]}) == ["begun"])
    cron.job(QUEUE, "terminate", id=job["id"])
    eventually(lambda: not is_alive(pid))


@pytest.mark.parametrize("signals", [1, 2])
def test_one_signal_lets_a_command_finish_and_two_hand_it_over(cron, signals):
    held = Held(cron)
    runner = cron.start(held.path, start_new_session=True)
    pid = held.begin()
    # As a terminal does at Ctrl-C.
    os.killpg(runner.child.pid, signal.SIGINT)
    runner.wait_until(lambda: "waiting for 1 command" in runner.log())
    if signals == 1:
        held.let_end()
        assert runner.child.wait(PATIENCE) == 0
    else:
        runner.terminate()
        eventually(lambda: not is_alive(pid))
        cron.start(held.path)
    held.succeeds_after(starts=signals)


def test_output_that_the_server_refuses_leaves_a_note(tmp_path):
    with started(["limit.blobSize.error=4000"]) as server, Cron(server, tmp_path) as cron:
        run = run_line(cron, "seq -s , 1500")
        [note] = cron.log(run)
        assert run["outcome"] == "RUN_OUTCOME_SUCCEEDED"
        assert note.startswith("[steadfast: the server has refused 7 KB of output: the line has 6392 bytes"), note
        assert "the server has refused 7 KB" in cron.runners[0].log()
