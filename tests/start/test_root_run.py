"""./run at the top of the repository. Other suites run the samples, so most of these tests give it stand-ins."""

import os
import shutil

import pytest
from own_server import binary, free_port
from projects import ROOT, Script

NOISE = "seq 200"


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/usr/bin/env bash\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def variables(tmp_path):
    ports = {f"STEADFAST_{name}": str(free_port()) for name in ("PORT", "HTTP_PORT", "UI_PORT")}
    return ports | {"STEADFAST_BIN": binary(), "STEADFAST_DATA": str(tmp_path / "data")}


def start(folder, variables, *flags, jobs=NOISE):
    cases = f"jobs) {jobs} ;; worker) echo ready; sleep 600 ;; first-look) echo invoice-7 ;; *) {NOISE} ;;"
    write_script(folder / "samples/run", f"case $1 in {cases} esac")
    return Script([shutil.copy(ROOT / "run", folder), *flags], variables)


def with_cargo(folder, variables, text):
    write_script(folder / "bin/cargo", text)
    path = f"{folder / 'bin'}{os.pathsep}{os.environ['PATH']}"
    return variables | {"STEADFAST_BIN": "", "CARGO_TARGET_DIR": str(folder / "target"), "PATH": path}


def test_it_names_the_ui_first_says_little_and_leaves_nothing(tmp_path, variables):
    with start(tmp_path, variables) as script:
        script.prints(" init ")
        lines = script.output.splitlines()
        assert "No such file" not in script.interrupt()
    assert all(f"http://127.0.0.1:{variables['STEADFAST_UI_PORT']}" in line for line in lines[:2])
    assert len(lines) < 25
    assert "200" in (tmp_path / "data/samples-jobs.log").read_text()


def test_a_failure_shows_its_cause_and_keeps_its_exit_code(tmp_path, variables):
    with start(tmp_path, variables, "--once", jobs=f"{NOISE}; sleep 600 & echo no paper >&2; exit 3") as script:
        output = script.ends(3)
    assert "no paper" in output and "functions ... done" in output
    assert len(output.splitlines()) < 35


def test_samples_that_hang_are_ended_with_their_workers(tmp_path, variables):
    with start(tmp_path, variables | {"SAMPLES_LIMIT": "1"}, "--once", jobs="trap '' TERM; sleep 600 & wait") as script:
        assert "jobs ... FAILED: not finished after 2 s" in script.ends(1)


def test_a_build_shows_progress_in_few_lines(tmp_path, variables):
    (tmp_path / "target/debug").mkdir(parents=True)
    (tmp_path / "target/debug/steadfast").symlink_to(binary())
    cargo = "seq -f '   Compiling crate%g v1' 300; until [ -e built ]; do sleep 0.1; done"
    with start(tmp_path, with_cargo(tmp_path, variables, cargo), "--once") as script:
        script.prints("at crate 300")
        assert script.output.startswith("The web UI will be at")
        (tmp_path / "built").touch()
        assert len(script.ends(0).splitlines()) < 15


def test_a_build_that_fails_shows_the_error(tmp_path, variables):
    with start(tmp_path, with_cargo(tmp_path, variables, "echo 'error: no linker' >&2; exit 101")) as script:
        assert "error: no linker" in script.ends(101)


def test_a_real_sample_that_runs_out_of_time_ends_with_its_workers(variables):
    with Script([binary(), "dev", "--in-memory"], variables) as server:
        server.prints("HTTP:")
        command = [ROOT / "samples/run", "--only", "payment,saga", "--address", f"127.0.0.1:{variables['STEADFAST_PORT']}"]
        with Script(command, {"SAMPLES_LIMIT": "0.1"}) as demo:
            assert "0 passed, 2 failed" in demo.ends(1)
