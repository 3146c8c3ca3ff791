"""Each test case of the repository belongs to a tier of the table in xtask."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
# The projects of `steadfast init` have tests for their users, which tests/start runs.
TEMPLATES = "crates/steadfast/templates/"


def output_of(*command):
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr
    return done.stdout


def xtask(*arguments):
    program = [os.environ["XTASK"]] if "XTASK" in os.environ else ["cargo", "xtask"]
    return output_of(*program, *arguments)


@pytest.fixture(scope="module")
def commands():
    """The words of each simple command in the three tiers. Suites that only run cases again on another server do not count."""
    rows = re.findall(r"^(\S+) \((?:core|ci|nightly)\b.*\n(.*)", xtask("test", "list"), re.MULTILINE)
    again = ("cluster/", "arm64/", "cassandra/wire", "cassandra/python-sdk", "cassandra/functions", "cassandra/bullmq")
    return [shlex.split(part) for name, line in rows if not name.startswith(again) for part in line.split("&&")]


def files(*patterns):
    listed = output_of("git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns).splitlines()
    return {name for name in listed if not name.startswith(TEMPLATES) and (ROOT / name).exists()}


def arguments_after(program, commands):
    return [words[words.index(program) + 1 :] for words in commands if program in words]


def collected(*runs):
    """The cases of these runs of pytest. They share a process, because imports take most of the time."""
    runs = [[*arguments, "--collect-only", "--verbosity=-1", "-p", "no:cacheprovider"] for arguments in runs]
    script = f"import pytest\nfor arguments in {runs!r}: assert pytest.main(arguments) == 0"
    return {line for line in output_of(sys.executable, "-c", script).splitlines() if "::" in line}


def test_pytest_finds_each_python_file_with_tests(commands):
    folders = tuple(f"{arguments[0]}/" for arguments in arguments_after("pytest", commands))
    with_tests = {name for name in files("*.py") if re.search(r"^\s*(async )?def test_", (ROOT / name).read_text(), re.MULTILINE)}
    found = {name for name in with_tests if name.startswith(folders) and Path(name).name.startswith("test_")}
    assert found
    assert with_tests - found == set()


# It starts pytest for each folder.
@pytest.mark.timeout(900)
def test_the_suites_that_share_a_folder_run_all_its_cases(commands, monkeypatch):
    # A file reads this when it is imported. No test runs here.
    monkeypatch.setenv("STEADFAST_HTTP_ADDRESS", "127.0.0.1:0")
    runs = arguments_after("pytest", commands)
    divided = {arguments[0] for arguments in runs if any(word.startswith(("-m", "-k", "--ignore", "--deselect")) for word in arguments)}
    with_nightly = [name for name in files("*.py") if re.search(r"mark\.nightly", (ROOT / name).read_text())]
    divided |= {folder for folder, *_ in runs if any(name.startswith(f"{folder}/") for name in with_nightly)}
    assert divided
    for folder in divided:
        in_suites = collected(*(arguments for arguments in runs if arguments[0] == folder))
        assert collected([folder, "-m", "nightly or not nightly"]) - in_suites == set()


def test_each_javascript_file_with_tests_is_run(commands):
    patterns = [word for arguments in arguments_after("--test", commands) for word in arguments if word.endswith(".js")]
    # Those in TypeScript are compiled by their suites. tests/streams/test_clients.py runs the last.
    patterns += ["tests/sdk/typescript/src/tests/*.test.ts", "samples/steps/src/samples.test.ts", "tests/streams/conformance.test.js"]
    # runners.test.js gives this to several test runners.
    patterns.append("clients/workflows/test/programs/runner.cjs")
    run = {str(path.relative_to(ROOT)) for pattern in patterns for path in ROOT.glob(pattern)}
    with_tests = {name for name in files("*js", "*.*ts") if re.search(r"^(test|describe|it)\(", (ROOT / name).read_text(), re.MULTILINE)}
    assert (with_tests | files("*.test.*js", "*.test.*ts")) - run == set()


def test_the_filters_of_the_rust_tests_leave_no_gap(commands):
    whole_workspace = ["cargo", "test", "--workspace", "--no-fail-fast"]
    filters = [" ".join(words[4:]) for words in commands if words[:4] == whole_workspace]
    modules = ["fixed_seeds::", "many_seeds::", "nightly::", "on_replicas::"]
    assert filters == ["", f"--tests -- --ignored --skip {' --skip '.join(modules)}", "--tests -- --ignored nightly::"]
    for module in modules:
        assert any(words[-2:] == ["--ignored", module] for words in commands), module


def test_the_nightly_workflow_gets_a_job_for_each_nightly_suite():
    nightly = re.findall(r"^(\S+) \(nightly\b", xtask("test", "list"), re.MULTILINE)
    jobs = json.loads(xtask("test", "jobs"))
    assert jobs == ["core", "ci", *nightly]
    # GitHub refuses a larger matrix.
    assert len(jobs) <= 256
