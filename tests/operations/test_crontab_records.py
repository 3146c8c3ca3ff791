"""The RPCs with which the runner of a crontab reports to the server. `tests/cron` has them with real runners."""

import pytest
from own_server import Server
from own_service import own

FILE = {"host": "web1", "user": "app", "path": "/etc/my"}
LINES = {"lines": [{"scheduleId": "my.dump", "number": 3, "name": "dump"}]}
OUTPUT = {"scheduleId": "my.dump", "runId": "r", "host": "web1", "user": "app", "recipients": ["a@example.com"], "output": "refused\n"}


def call(server, rpc, body=None, **fields):
    return own(rpc, body, address=server.http_address, **fields)


def reasons(server):
    return sorted(it["reason"] for it in call(server, "ListProblems").json.get("problems", []))


def test_a_record_and_its_problems_outlast_a_kill_until_it_is_deleted(tmp_path):
    flags = ["--headless", "-f", tmp_path / "db", "--accept-volatile-storage"]
    with Server(*flags) as first:
        assert call(first, "ReportCrontab", {"file": FILE, "lines": LINES}, name="my").status == 200
        assert call(first, "ReportCrontab", {"file": FILE | {"user": "root", "error": "no lines left"}}, name="my").status == 200
        assert "no SMTP server" in call(first, "MailCrontabOutput", OUTPUT, name="my").json["error"]
    with Server(*flags, after=first) as second:
        [record] = call(second, "ListCrontabs").json["crontabs"]
        assert ([file["user"] for file in record["files"]], record["lines"]) == (["root", "app"], LINES["lines"])
        assert reasons(second) == ["REASON_CRONTAB_BROKEN", "REASON_CRONTAB_SHARED", "REASON_OUTPUT_NOT_MAILED"]
        assert [call(second, "DeleteCrontab", name="my").json for _ in range(2)] == [{"hasExisted": True}, {}]
        assert "crontabs" not in call(second, "ListCrontabs").json


@pytest.mark.parametrize(
    ("rpc", "name", "body", "status"),
    [
        ("ReportCrontab", "a.b", {"file": FILE}, 400),
        ("ReportCrontab", "my", {}, 400),
        ("MailCrontabOutput", "unknown", OUTPUT, 404),
        ("MailCrontabOutput", "my", OUTPUT | {"recipients": ["a@example.com"] * 2000}, 400),
    ],
)
def test_a_wrong_request_stores_nothing(rpc, name, body, status):
    with Server("--headless", "--in-memory") as server:
        assert call(server, rpc, body, name=name).status == status
        assert "crontabs" not in call(server, "ListCrontabs").json
