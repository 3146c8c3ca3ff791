"""Builds the server of a commit from the git history, unless target/releases has it already, and prints its path."""

import argparse
import fcntl
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def released_program(commit: str) -> Path:
    program = ROOT / "target/releases" / commit / "steadfast"
    program.parent.mkdir(parents=True, exist_ok=True)
    # Several workers of pytest may ask at once.
    with program.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            _build(commit, program)
    return program


def _build(commit: str, program: Path) -> None:
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=False)
    if archive.returncode:
        raise RuntimeError(f"git cannot read the commit {commit}; in a shallow clone, run `git fetch --unshallow`")
    with tempfile.TemporaryDirectory(dir=program.parent) as source:
        subprocess.run(["tar", "-xf", "-"], cwd=source, input=archive.stdout, check=True)
        # In the folder of CARGO_TARGET_DIR, the build would replace today's program.
        build = ["cargo", "build", "--locked", "--package", "steadfast", "--target-dir", "target"]
        features = ["--features", "cassandra"] if Path(source, "crates/cassandra").exists() else []
        subprocess.run([*build, *features], cwd=source, check=True)
        # With CARGO_BUILD_TARGET, the path also has the platform.
        [built] = Path(source, "target").glob("**/debug/steadfast")
        built.rename(program)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    print(released_program(parser.parse_args().commit))
