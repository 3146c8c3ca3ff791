"""Input as people type it, in requests, flags and the configuration file (docs/reference/input.md)."""

import gzip
import json
import re

import pytest
from http_api import request
from own_server import Server

ADD = "/jobs/v1/default/emails/add"
WORKFLOWS = "/api/v1/namespaces/default/workflows"
START = {"workflowType": {"name": "Payment"}, "taskQueue": {"name": "q"}}
GZIP = {"Content-Encoding": "gzip"}
SAVED = {
    "bom": (lambda text: text.encode("utf-8-sig"), {}),
    "utf-16": (lambda text: text.encode("utf-16"), {}),
    "gzip": (lambda text: gzip.compress(text.encode("utf-8-sig")), GZIP),
    "curly": (lambda text: re.sub(r'"(\w+)": ', "“\\1”:\u00a0", text).encode(), {}),
}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """It only starts if it can read all of these settings."""
    file = tmp_path_factory.mktemp("input") / "s.toml"
    lines = ["namespace = [“shop”]", "audit-retention = ‘1 Year’", 'alert-disk-free = "10%"', 'log-format = "JSON"']
    file.write_text("\r\n".join(lines), encoding="utf-16")
    server = Server("--in-memory", "--config", str(file), "--log-level", "warning", "--alert-after", "1.5 Days")
    yield server
    server.kill()


@pytest.fixture
def post(server):
    return lambda path, body, headers=None: request("POST", path, body, headers, address=server.http_address)


@pytest.fixture
def get(server):
    return lambda path: request("GET", path, address=server.http_address)


def test_the_file_is_read_as_windows_and_word_processors_save_it(get):
    assert get("/api/v1/namespaces/shop").status == 200


@pytest.mark.parametrize("form", SAVED)
def test_each_protocol_reads_the_same_data(post, get, form):
    save, headers = SAVED[form]
    data = {"to": "Zoë “Z” Müller"}

    def send(path, body):
        reply = post(path, save(json.dumps(body, ensure_ascii=False)), headers)
        assert reply.status == 200, reply.text
        return reply.json

    job = send(ADD, {"name": "welcome", "data": data})
    assert post("/jobs/v1/default/emails/get", {"ids": [job["id"]]}).json["jobs"][0]["data"] == data
    [event] = send("/e/any", {"name": "shop/paid", "data": data})["ids"]
    assert get(f"/v1/events/{event}").json["data"]["data"] == data
    send(f"{WORKFLOWS}/{form}", START | {"input": [data]})
    first = get(f"{WORKFLOWS}/{form}/history").json["history"]["events"][0]
    assert first["workflowExecutionStartedEventAttributes"]["input"] == [data]


@pytest.mark.parametrize("path", [ADD, "/e/any", f"{WORKFLOWS}/refused"])
def test_a_body_that_cannot_be_read_is_named(post, path):
    for body, headers, cause in [
        (gzip.compress(b" " * ((17 if path == "/e/any" else 5) << 20)), GZIP, "unpacked body has more than"),
        (gzip.compress(b"{}"), {}, "Content-Encoding: gzip"),
        ('{"name": "Müller"}'.encode("latin-1"), {}, "not UTF-8"),
    ]:
        reply = post(path, body, headers)
        assert reply.status in (400, 413)
        assert cause in reply.text


def test_an_empty_body_stays_valid(post):
    assert post(ADD, b"").status == 200
    reply = post("/e/any", b"")
    assert (reply.status, reply.json["ids"]) == (200, [])
    assert "no event" in reply.json["warning"]


def test_a_duration_may_have_any_unit(post, get):
    assert post(f"{WORKFLOWS}/hour", START | {"workflowExecutionTimeout": "1h"}).status == 200
    assert get(f"{WORKFLOWS}/hour").json["executionConfig"]["workflowExecutionTimeout"] == "3600s"


def test_an_error_names_its_field(post):
    assert 'field "input": this must be a list' in post(f"{WORKFLOWS}/w", START | {"input": {"amount": 7}}).json["message"]
    assert 'field "attempts"' in post(ADD, {"name": "a", "attempts": "many"}).json["message"]


def test_the_zone_of_a_job_scheduler_is_read_or_suggested(post):
    def upsert(zone):
        return post("/jobs/v1/default/reports/upsertScheduler", {"id": "s", "pattern": "0 9 * * *", "timeZone": zone, "job": {"name": "r"}})

    assert upsert("america/new york").status == 200
    assert "America/New_York" in post("/jobs/v1/default/reports/schedulers", {}).text
    assert "did you mean Europe/Berlin?" in upsert("Berlin").json["message"]


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ({"attempts": 3.0}, "a whole number from 0 to 4294967295, not 3.0 (leave out the decimal point)"),
        ({"attempts": -1}, "a whole number from 0 to 4294967295, not -1"),
        ({"backoff": "1s"}, 'an object, not "1s"'),
        ({"name": {}}, "a string, not an object"),
    ],
)
def test_a_wrong_type_is_named_in_the_terms_of_json(post, body, words):
    [field] = body
    assert json.dumps(f'field "{field}": expected {words}')[1:-1] in post(ADD, body).text


@pytest.mark.parametrize("path", [ADD, "/e/key"])
def test_jobs_and_events_give_the_same_hints(post, path):
    for body, hint in [(b'{"name": "a" // why\n}', "remove the comment"), (b'{"name": "a",}', "remove the comma"), (b"{'name': 'a'}", "double quotes")]:
        assert hint in post(path, body).text
