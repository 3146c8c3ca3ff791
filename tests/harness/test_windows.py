"""Only a missed window repeats a test, and no repeat hides a failure. One run of pytest has all the planted cases."""

import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest
from windows import ATTEMPTS, MissedWindow, Window, in_its_window, no_stall

TESTS = Path(__file__).parents[1]
# Unless its name says otherwise, each case would pass in its second attempt, where `short` is above 1.
PLANTED = """
import time
import pytest
from windows import STALL_MAX, MissedWindow, Window, no_stall

def miss_once(short):
    if short == 1:
        raise MissedWindow("too\\nlate")

@pytest.fixture
def panics_once(short):
    yield
    assert short > 1, "panicked"

def test_miss(short, tmp_path):
    (tmp_path / "new in each attempt").mkdir()
    miss_once(short)

async def test_async_miss(short):
    miss_once(short)

def test_refusal_of_a_late_call(short):
    try:
        {4: "task"}[short]
    except KeyError as refusal:
        raise MissedWindow("late") from refusal

def test_always_misses():
    Window(0).check()

def test_late_failure(short):
    time.sleep(1.1)
    assert short > 1

def test_failure_after_a_miss(short):
    miss_once(short)
    assert short > 4

def test_failure_in_a_block(short):
    with Window(short - 1), no_stall(short - 1):
        assert short > 1

def test_failure_before_finally(short):
    try:
        assert short > 1
    finally:
        miss_once(short)

def test_error_before_finally(short):
    try:
        1 / (short - 1)
    finally:
        miss_once(short)

def test_failure_in_finally(short):
    try:
        miss_once(short)
    finally:
        assert short > 1

@pytest.mark.parametrize("cause", ["named", "dropped"])
def test_converted_failure(short, cause):
    try:
        assert short > 1
    except AssertionError as failure:
        raise MissedWindow("late") from (failure if cause == "named" else None)

def test_teardown(short, panics_once):
    miss_once(short)

def test_far_too_late(short):
    Window(-STALL_MAX - 1 if short == 1 else 60).check()

@pytest.mark.timeout(0.5, func_only=True)
def test_hang(short):
    try:
        time.sleep(60 if short == 1 else 0)
    finally:
        miss_once(short)

@pytest.mark.timeout(6)
def test_hang_after_a_miss(short):
    miss_once(short)
    time.sleep(60)
"""
# The outcome and the number of repeats.
EXPECTED = {
    "miss": ("PASSED", 1),
    "async_miss": ("PASSED", 1),
    "refusal_of_a_late_call": ("PASSED", 1),
    "always_misses": ("FAILED", ATTEMPTS - 1),
    "late_failure": ("FAILED", 0),
    "failure_after_a_miss": ("FAILED", 1),
    "failure_in_a_block": ("FAILED", 0),
    "failure_before_finally": ("FAILED", 0),
    "error_before_finally": ("FAILED", 0),
    "failure_in_finally": ("FAILED", 0),
    "converted_failure[named]": ("FAILED", 0),
    "converted_failure[dropped]": ("FAILED", 0),
    "teardown": ("FAILED", 0),
    "far_too_late": ("FAILED", 0),
    "hang": ("FAILED", 0),
    "hang_after_a_miss": ("FAILED", 1),
}


@pytest.mark.parametrize("workers", ["0", "2"])
def test_only_a_missed_window_repeats_a_test(tmp_path, workers):
    (tmp_path / "test_it.py").write_text(PLANTED)
    command = [sys.executable, "-m", "pytest", "-q", "-rpfE", "--tb=line", "-n", workers, "-c", TESTS / "pytest.ini"]
    command += ["--rootdir", tmp_path, "--basetemp", tmp_path / "temp", "--noconftest", "test_it.py"]
    variables = os.environ | {"PYTHONPATH": str(TESTS / "shared")}
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    repeats = re.findall(r"^REPEATED test_it.py::test_(\S+): ", done.stdout, re.MULTILINE)
    outcomes = re.findall(r"^(PASSED|FAILED) test_it.py::test_(\S+)", done.stdout, re.MULTILINE)
    assert {name: (outcome, repeats.count(name)) for outcome, name in outcomes} == EXPECTED
    assert "\nREPEATED test_it.py::test_miss: too late\n" in done.stdout
    assert "ERROR test_it.py::test_teardown" in done.stdout
    assert done.returncode == 1


def test_a_block_that_ends_late_has_missed_its_window():
    with pytest.raises(MissedWindow, match="the nap took"), Window(0.01, "the nap"):
        time.sleep(0.02)


def test_a_slow_probe_is_a_stall():
    with pytest.raises(MissedWindow, match="a stall took"), no_stall(0.2, lambda: time.sleep(0.3)):
        time.sleep(0.3)


def test_slow_work_is_no_stall(short):
    probes = []
    with no_stall(short, lambda: probes.append("answered")):
        time.sleep(short + 0.1)
    assert probes


def test_a_function_is_repeated_only_after_a_missed_window(capsys):
    errors = iter([MissedWindow("late"), AssertionError("differs"), *[MissedWindow("late")] * ATTEMPTS])

    def play():
        raise next(errors)

    with pytest.raises(AssertionError, match="differs"):
        in_its_window("seed 1", play)
    with pytest.raises(MissedWindow):
        in_its_window("seed 2", play)
    assert capsys.readouterr().out == "REPEATED seed 1: late\n" + "REPEATED seed 2: late\n" * (ATTEMPTS - 1)
