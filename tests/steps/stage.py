"""What one test has for itself: a task queue, programs, a ledger and gates."""

import json
import signal
import uuid
from collections import Counter, defaultdict

import pytest
from audit import audit, markers
from client import PATIENCE, eventually
from history import lines
from members import patiently
from plans import FAILED, expected
from programs import SDK, Program, Rejected

# A dead worker's runs go on after this time. No test needs a worker to be faster than that.
TASK_TIMEOUT = "2s"


class Stage:
    """Tests call a run by a short name. Its workflow id begins with the task queue."""

    def __init__(self, site, folder, sdk=SDK):
        self.site, self.folder, self.queue = site, folder, uuid.uuid4().hex[:8]
        self.sdk, self.programs, self.plans = sdk, [], {}
        self._entries, self._bytes_read = defaultdict(list), 0
        (folder / "ledger").touch()

    def worker(self, **options):
        # One attempt may meet all kills of a test. The released SDK has no such limit.
        defaults = {} if "sdk" in options else {"maxCrashes": 1000}
        return self._program("serve", defaults | options)

    def caller(self, **options):
        return self._program("connect", options)

    def _program(self, request, options):
        self.programs.append(Program(self.folder, options.pop("sdk", self.sdk)))
        defaults = {"address": [node.address for node in self.site.nodes], "taskQueue": self.queue, "patience": PATIENCE * 1000}
        self.programs[-1](request, **defaults | options)
        return self.programs[-1]

    def id(self, run):
        return f"{self.queue}-{run}"

    def options(self, run, plan, task_timeout=TASK_TIMEOUT):
        """The options of `start` and `run`."""
        self.plans[run] = plan
        return {"id": self.id(run), "args": [plan], "taskTimeout": task_timeout}

    def start(self, program, **plans):
        for future in [program.future("start", **self.options(*it)) for it in plans.items()]:
            future.result(PATIENCE)

    def open(self, gate):
        (self.folder / f"gate-{gate}").touch()

    def ledger(self, kind, run=None):
        with (self.folder / "ledger").open("rb") as file:
            file.seek(self._bytes_read)
            # The last line may be half written.
            for line in file.read().split(b"\n")[:-1]:
                self._bytes_read += len(line) + 1
                entry = json.loads(line)
                self._entries[entry["kind"]].append(entry)
        return [it for it in self._entries[kind] if run is None or it["workflow"] == self.id(run)]

    def executions(self, run):
        """How often each step has begun."""
        return Counter(it["name"] for it in self.ledger("step", run))

    def await_executions(self, run, **counts):
        eventually(lambda: self.executions(run) >= Counter(counts))

    def history(self, run, run_id=""):
        execution = {"workflow_id": self.id(run), "run_id": run_id}

        def read():
            client, events, token = self.site.client(), [], b""
            while not events or token:
                page = client("GetWorkflowExecutionHistory", execution=execution, next_page_token=token)
                events, token = [*events, *page.history.events], page.next_page_token
            return events

        return patiently(read)

    def recorded(self, run, state="completed"):
        """The steps that have a marker with this state."""
        return {it.name for it in markers(self.history(run)) if it.state == state}

    def check(self, run, result):
        """Checks the future of a run's result, and the history."""
        try:
            if (wanted := expected(self.plans[run])) == FAILED:
                with pytest.raises(Rejected, match="^WorkflowFailedError: .* has failed"):
                    result.result(PATIENCE)
            else:
                assert result.result(PATIENCE) == wanted
            audit(self.history(run), self.ledger("step", run))
        except (Exception, pytest.fail.Exception) as error:
            events = self.history(run)
            print(json.dumps(self.plans[run]), lines(events), *markers(events), *self.ledger("step", run), sep="\n")
            raise AssertionError(f"{run}: {error!r}") from error

    def check_all(self, program):
        for run, result in [(run, program.future("result", id=self.id(run))) for run in self.plans]:
            self.check(run, result)

    def close(self):
        """Fails if a program has ended by itself with an error."""
        for program in self.programs:
            program.kill()
        print(*self.ledger("error"), sep="\n")
        assert {program.child.returncode for program in self.programs} <= {0, -signal.SIGKILL}
