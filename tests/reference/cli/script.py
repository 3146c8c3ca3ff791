"""Reads an area: a file with one command per line.

    # a comment
    $ workflow start -w w1 --type Wait -t queue         a command, without the word `temporal`
    until COMPLETED $ workflow describe -w w1           run again until the output matches
    lines Status|Type $ workflow describe -w w1         compare only the lines that match
    sorted $ task-queue describe -t work                compare the output without its order
    keep run RunId +(\\S+)                               save a part of the last output as %run%
    file input.json {"a": 1}                            create a file in the folder of the commands
    worker deployment=shop build=1                      start a worker on the task queue `work`
    stop                                                stop the workers
    second                                              wait for the next second, for names that end with the time
    since 1.32                                          leave out the lines up to the next empty one if the reference
                                                        is older

If an `until` or `keep` finds no match, this counts as a difference on either server.

May depend on `comparison`.
"""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

from comparison import comparable

AREAS = Path(__file__).parent / "areas"
COMMAND = re.compile(r"(?:until (?P<until>.+?) )?(?:lines (?P<lines>.+?) )?(?P<sorted>sorted )?\$ (?P<command>.+)")
VERBS = {"keep": 2, "file": 2, "worker": 1, "stop": 1, "second": 1}


@dataclass
class Step:
    verb: str
    text: str
    until: str | None = None
    lines: str | None = None
    sorted: bool = False


def areas():
    return sorted(path.stem for path in AREAS.glob("*.txt"))


def read(area, version):
    """The steps of an area, for a reference of this version."""
    text = (AREAS / f"{area}.txt").read_text().replace("\\\n", " ")
    steps, left_out = [], False
    for line in text.splitlines():
        if line.startswith("since "):
            left_out = version < comparable(line.split()[1])
        elif not line.strip():
            left_out = False
        elif line[0] != "#" and not left_out:
            steps.append(step(line.strip()))
    return steps


def step(line):
    found = COMMAND.fullmatch(line)
    if found:
        return Step("run", found["command"], found["until"], found["lines"], bool(found["sorted"]))
    verb, _, rest = line.partition(" ")
    if verb not in VERBS:
        raise ValueError(f"not a step of a script: {line}")
    return Step(verb, rest.strip())


def words(command):
    return shlex.split(command)
