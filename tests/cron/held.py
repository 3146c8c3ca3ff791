"""A line whose command runs until the test lets it end, and notes its starts, its ends and any overlap."""

from pathlib import Path

from client import eventually
from crontabs import RARELY

LINE = "crontab.line"
_SCRIPT = """
exec 9>held
flock -n 9 || echo $$ >>overlaps
echo begun
echo $$ >>starts
until [ -e go ]; do sleep 0.2; done
echo over
echo $$ >>ends
"""


def write_line(cron, command, options="", variables=""):
    """A crontab with one line, which runs in the test's folder."""
    return cron.write(f"HOME={cron.folder}\n{variables}\n# steadfast: name=line {options}\n{RARELY} {command}\n")


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] != "Z"
    except OSError:
        return False


def children(pid):
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            if stat.read_text().rsplit(") ", 1)[1].split()[1] == str(pid):
                found.append(int(stat.parent.name))
        except OSError:
            continue
    return found


class Held:
    def __init__(self, cron, first=""):
        self.cron = cron
        cron.write(first + _SCRIPT, "script")
        self.path = write_line(cron, ". ./script")

    def pids(self, name):
        path = self.cron.folder / name
        return [int(pid) for pid in path.read_text().split()] if path.exists() else []

    def begin(self):
        self.cron.trigger(LINE)
        return self.await_start(1)

    def await_start(self, number):
        """Returns the id of the command's process."""
        return eventually(lambda: self.pids("starts")[number - 1 :])[0]

    def let_end(self):
        (self.cron.folder / "go").touch()

    def succeeds_after(self, starts):
        self.let_end()
        [run] = eventually(lambda: self.cron.ended_runs(LINE))
        assert run["outcome"] == "RUN_OUTCOME_SUCCEEDED"
        assert (len(self.pids("starts")), len(self.pids("ends")), self.pids("overlaps")) == (starts, 1, [])
        return run
