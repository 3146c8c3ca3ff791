"""`MAILTO`: the output of a run reaches a person, by mail or as an alert."""

from contextlib import ExitStack, closing

import pytest
from client import eventually
from crontabs import RARELY, Cron
from held import LINE, write_line
from own_server import Server
from receivers import Smtp, Webhook

pytestmark = pytest.mark.needs("linux")


@pytest.fixture
def smtp():
    with closing(Smtp("none")) as started:
        yield started


@pytest.fixture
def mailing(smtp, tmp_path):
    """Its alerts go to ops@example.com, but not during a test."""
    flags = [*smtp.flags(), "--alert-smtp-security", "none", "--alert-after", "1h", "--cron-mail-to", "ada@example.org,@example.net"]
    with Server("--in-memory", "--headless", *flags) as server, Cron(server, tmp_path) as cron:
        yield cron


def mails(smtp):
    found = [mail for mail in smtp.mails if mail["subject"].startswith("Cron <")]
    return [(mail["to"], mail.get_content().rstrip().splitlines()) for mail in found]


def test_output_is_mailed_also_after_a_success_and_nothing_else_is(mailing, smtp):
    rows = {
        "unset": "echo no MAILTO",
        "dump": "(echo größe; echo .; echo refused; exit 1) >&2 | gzip >/dev/null",
        "quiet": "exit 1",
        "good": "-n echo only failures",
        "bad": "-n echo failed; exit 1",
        "off": "echo turned off",
    }
    above = {"dump": "MAILTO=Ada@example.org, bob@example.net\n", "bad": "MAILTO=root\n", "off": 'MAILTO=""\n'}
    path = mailing.write("".join(f"{above.get(name, '')}# steadfast: name={name}\n{RARELY} {text}\n" for name, text in rows.items()))
    mailing.start(path)
    for name in rows:
        mailing.run(f"crontab.{name}")
    assert mails(smtp) == [("Ada@example.org, bob@example.net", ["größe", ".", "refused"]), ("ops@example.com", ["failed"])]
    assert f"crontab.dump (line 5 of {path})" in smtp.mails[0]["subject"]
    assert not mailing.problems("OUTPUT_NOT_MAILED")


def test_classic_mails_without_mailto(mailing, smtp):
    mailing.start(write_line(mailing, "echo hello"), "--classic")
    mailing.run(LINE)
    assert mails(smtp) == [("ops@example.com", ["hello"])]


def test_what_a_child_prints_after_the_run_is_mailed_too(mailing, smtp):
    mailing.start(write_line(mailing, "(until [ -e go ]; do sleep 0.1; done; echo late) &"), "--classic")
    mailing.run(LINE)
    (mailing.folder / "go").touch()
    assert eventually(lambda: mails(smtp)) == [("ops@example.com", ["late"])]


def test_a_recipient_that_the_server_does_not_allow_gets_nothing_and_is_reported(mailing, smtp):
    mailing.start(write_line(mailing, "echo hello", variables="MAILTO=eve@example.org,ada@example.org,eve@sub.example.net"))
    log = mailing.log(mailing.run(LINE))
    assert mails(smtp) == [("ada@example.org", ["hello"])]
    assert "does not allow eve@example.org" in log[-1]
    eventually(lambda: mailing.problems("OUTPUT_NOT_MAILED"))


@pytest.mark.parametrize("smtp_flags", [[], ["--alert-smtp", "localhost:1", "--alert-email-from", "a@example.com", "--cron-mail-to", "@example.com"]])
def test_output_that_cannot_be_mailed_raises_an_alert(tmp_path, smtp_flags):
    with ExitStack() as stack:
        webhook = stack.enter_context(closing(Webhook()))
        server = stack.enter_context(Server("--in-memory", "--headless", "--alert-webhook", webhook.url, "--alert-after", "1s", *smtp_flags))
        cron = stack.enter_context(Cron(server, tmp_path))
        runner = cron.start(write_line(cron, "echo connection refused", variables="MAILTO=ops@example.com"))
        assert cron.run(LINE)["outcome"] == "RUN_OUTCOME_SUCCEEDED"
        summary = webhook.wait_for("OutputNotMailed")["summary"]
        assert "connection refused" in summary and "line 4 of" in summary
        assert "nobody will hear" not in runner.log()
        write_line(cron, "echo connection refused", variables='MAILTO=""')
        webhook.wait_for("OutputNotMailed", "resolved")


def test_a_start_and_status_say_that_alerts_reach_nobody(cron):
    assert "--alert-email" in cron.start(write_line(cron, "true")).log()
    assert "--alert-email" in cron.cli("status").stdout
