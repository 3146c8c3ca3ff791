"""Node.js processes with the small SDK."""

import json
import subprocess
import threading
from concurrent.futures import Future
from pathlib import Path

from client import PATIENCE

SDK = Path(__file__).parents[2] / "clients/workflows"


class Rejected(Exception):
    """A promise of the SDK was rejected. The text is `NAME: MESSAGE`."""


class Program:
    """A process of program.mjs in `folder`. `program("start", id="a")` makes a request, and waits for its answer."""

    def __init__(self, folder, sdk):
        command = ["node", Path(__file__).with_name("program.mjs"), sdk]
        self.child = subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self._answers = []
        threading.Thread(target=self._read, daemon=True).start()

    def __call__(self, request, **fields):
        return self.future(request, **fields).result(PATIENCE)

    def future(self, request, **fields):
        self._answers.append(Future())
        print(json.dumps({"number": len(self._answers) - 1, "request": request, "fields": fields}), file=self.child.stdin)
        return self._answers[-1]

    def _read(self):
        for answer in map(json.loads, self.child.stdout):
            if error := answer.get("error"):
                self._answers[answer["number"]].set_exception(Rejected(f"{error['name']}: {error['message']}"))
            else:
                self._answers[answer["number"]].set_result(answer.get("value"))
        for future in self._answers:
            if not future.done():
                future.set_exception(RuntimeError("the program has ended"))

    def stop(self, grace):
        self("stop", grace=grace)
        assert self.child.wait(PATIENCE) == 0

    def kill(self):
        self.child.kill()
        self.child.wait()
