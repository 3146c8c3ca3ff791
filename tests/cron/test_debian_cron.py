"""Debian's cron and `--classic` run the same generated crontabs, on a clock that the test moves."""

import email
import email.policy
import os
import random
import tempfile
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from client import eventually
from crontabs import IN_STEP, Cron
from held import children
from machines import Machines
from own_server import Server, binary
from process import Process
from receivers import Smtp

pytestmark = [pytest.mark.nightly, pytest.mark.needs("debian-cron", "root")]
PACKAGE = Path(__file__).parents[2] / "target/programs/debian-cron"
LINES, STEPS = 25, 24
SYSTEM_FILES = {
    "etc/environment": 'FROM_SYSTEM="a b"\nexport EXPORTED=1\n# A note\nCUT=x#y\nLANG=C\nPATH=/opt/bin:/usr/bin:/bin\nSHELL=/bin/bash\nHOME=/tmp\n',
    "etc/default/locale": 'LANG="C.UTF-8"\n',
    "etc/crontab": "",
}
VARIABLES = [
    *["A=1", "A = ' two '", 'B="$A"', "B=x # y", "C=\"'x'\"", "EMPTY=''", "FROM_SYSTEM=mine", "USER=zed", "TZ=Asia/Tokyo", "PATH=/bin:/sbin"],
    *["SHELL=/bin/bash", "SHELL=/bin/sh", "HOME=/var", "HOME=/tmp", 'MAILTO=""', "MAILTO=a@example.com", "MAILTO=a@example.com,b@example.com"],
]
ARGUMENTS = ["", "plain", r"50\%", r"'a\\b'", r"'a\nb'", '"$A|$B"', "größe", "'# text'", "~", "/etc/host*me"]
INPUTS = ["", "", "%", "%one", "%one%two%", r"%a\%b", r"%a\\%b", r"%a\b", "%%"]
ENDINGS = ["", "", "; exit 3", "; echo out NAME", "; echo err NAME >&2; echo out; false", "; printf 'open NAME'", " # a note"]
# `note SIDE NAME ARGUMENTS` writes all that a command has got into a file.
NOTE = """#!/bin/sh
folder=${0%/*}
file=$(mktemp "$folder/$1/$(cat "$folder/minute").$2.XXXXXX")
shift 2
{ id; pwd; printf '[%s]' "$@"; echo; env | grep -v '^_=' | sort; od -c; } >"$file"
"""


def times(draw):
    def field(low, high, often):
        one, other = sorted(draw.sample(range(low, high + 1), 2))
        return draw.choice(["*"] * often + [f"*/{draw.randint(2, 4)}", f"{one}-{other}", f"{one}-{other}/2", f"{low},{one},{other}"])

    fields = [field(0, 59, 2), field(0, 23, 6), field(1, 31, 6), field(1, 12, 12), draw.choice([field(0, 7, 6), "*", "mon-fri", "SUN"])]
    return draw.choice([" ", "\t"]).join(fields) if draw.random() < 0.9 else draw.choice(["@hourly", "@daily", "@midnight"])


def crontab(draw, prefix, users):
    """`SIDE` stands for the scheduler, and `NOTE` for the program that notes a run."""
    rows = [f"* * * * * {users[0]} NOTE SIDE {prefix}tick"]
    for number in range(LINES):
        rows += draw.sample(VARIABLES, draw.choice([0, 0, 1, 2]))
        command = f"NOTE SIDE NAME {draw.choice(ARGUMENTS)}{draw.choice(ENDINGS)}{draw.choice(INPUTS)}"
        rows.append(f"{times(draw)} {draw.choice(users)} {command.replace('NAME', f'{prefix}{number}')}")
    return "".join(f"{row}\n" for row in rows)


class Site:
    """One mount namespace, in which both schedulers see the same /etc."""

    def __init__(self, stack, draw):
        # Other users must reach it.
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.folder.chmod(0o755)
        self.stack, self.machines = stack, Machines(self.folder)
        self.machines.advance(draw.randrange(365) * 86400)
        self.machines.advance_to(23, 56, 10)
        for name in ("theirs", "ours", "mails"):
            (self.folder / name).mkdir()
            (self.folder / name).chmod(0o777)
        self.write("note", NOTE, 0o755)
        self.texts = {"user": crontab(draw, "u", [""]), "system": crontab(draw, "s", ["root", "daemon"])}

    def write(self, name, text, mode=0o644):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(mode)
        return path

    def text(self, kind, side):
        return self.texts[kind].replace("NOTE", str(self.folder / "note")).replace("SIDE", side)

    def start_theirs(self):
        for name, text in SYSTEM_FILES.items():
            self.write(f"root/{name}", text)
        self.write("root/etc/pam.d/cron", (PACKAGE / "etc/pam.d/cron").read_text())
        self.write("root/etc/cron.d/.empty", "")
        self.write("root/usr/sbin/sendmail", f'#!/bin/sh\ncat >"$(mktemp {self.folder}/mails/XXXXXX)"\n', 0o755)
        self.write("root/var/spool/cron/crontabs/root", self.text("user", "theirs"), 0o600)
        self.write("cron.d/system", self.text("system", "theirs"))
        variables = [f"{name}={value}" for name, value in self.machines.env().items() - os.environ.items()]
        command = ["unshare", "--mount", "sh", Path(__file__).with_name("debian_cron.sh"), self.folder, PACKAGE / "usr/sbin/cron", *variables]
        self.cron = self.stack.enter_context(Process(command))
        self.cron.wait_until(Path(f"/proc/{self.cron.child.pid}/root/run/crond.reboot").exists)

    def start_ours(self):
        self.smtp = self.stack.enter_context(closing(Smtp("none")))
        flags = [*self.smtp.flags(), "--alert-smtp-security", "none", "--cron-mail-to", "@example.com", "--alert-after", "1h"]
        self.ours = Cron(self.stack.enter_context(Server("--in-memory", "--headless", *flags, env=self.machines.env())), self.folder)
        for kind, more in {"user": [], "system": ["--system"]}.items():
            command = [binary(), "cron", self.write(kind, self.text(kind, "ours")), "--classic", *more, *self.ours.flags]
            runner = self.stack.enter_context(Process(["nsenter", "--mount", "--target", str(self.cron.child.pid), *command], env=self.machines.env()))
            runner.wait_until(lambda runner=runner: IN_STEP in runner.log())

    def enter_minute(self, minutes):
        """Moves the clock on by so many minutes, and waits until both schedulers have done the work of that minute."""
        seconds = 60 * minutes + 3 - self.machines.now().second
        minute = str(int(self.machines.now().timestamp() + seconds) // 60)
        self.write("minute", minute)
        self.machines.advance(seconds)
        eventually(lambda: all(len(list(self.folder.glob(f"{side}/{minute}.?tick.*"))) == 2 for side in ("theirs", "ours")))
        eventually(lambda: self.is_idle(int(minute) * 60))

    def is_idle(self, second):
        described = [self.ours.client("DescribeSchedule", schedule_id=line).info for line in self.ours.ids()]
        is_done = all(not info.running_workflows and all(it.seconds > second for it in info.future_action_times) for info in described)
        return is_done and not [pid for pid in children(self.cron.child.pid) if Path(f"/proc/{pid}/cmdline").read_text()]

    def runs(self, side):
        return Counter((path.stem, path.read_text()) for path in (self.folder / side).iterdir())

    def their_mails(self):
        found = [email.message_from_bytes(path.read_bytes(), policy=email.policy.default) for path in (self.folder / "mails").iterdir()]
        # Mail for a user of the machine goes to the receivers of alerts.
        return Counter((mail["to"] if "@" in mail["to"] else "ops@example.com", *mail.get_payload(decode=True).decode().splitlines()) for mail in found)

    def our_mails(self):
        found = [mail for mail in self.smtp.mails if mail["subject"].startswith("Cron <")]
        return Counter((mail["to"], *mail.get_content().rstrip().splitlines()) for mail in found)


# The server notices a step of the clock within half a minute.
@pytest.mark.timeout(60 * STEPS)
@pytest.mark.parametrize("seed", range(3))
def test_both_start_the_same_commands_in_the_same_way(seed):
    draw = random.Random(seed)
    with ExitStack() as stack:
        site = Site(stack, draw)
        site.start_theirs()
        site.start_ours()
        for step in range(STEPS):
            # After a leap of more than three hours, cron makes nothing up either.
            site.enter_minute(1 if step % 6 < 5 else draw.randrange(4 * 60, 5 * 24 * 60))
        theirs, ours = site.runs("theirs"), site.runs("ours")
        assert len(theirs) > 5 * STEPS and site.their_mails()
        assert (ours - theirs, theirs - ours) == (Counter(), Counter())
        assert site.our_mails() == site.their_mails()
