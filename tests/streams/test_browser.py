"""Chromium, on a page of another web site."""

import json
import signal

import pytest
from streams import TEXT, Program, Stream
from test_faults import restartable


@pytest.fixture
def page():
    with Program("browser.js") as page:
        yield page


def url(server, token):
    return f"http://{server.http_address}{token['path']}"


def test_an_event_source_resumes_after_a_kill_and_stops_at_the_end(page, tmp_path):
    with restartable(tmp_path) as (server, restart):
        stream, euro = Stream(server, content_type=TEXT).create(), "€".encode()
        page.send(["follow", url(server, stream.token()) + "&offset=now"])
        assert page.next() == ["open"]
        stream.append(b" a\n\nevent: retry\n" + euro[:1], ("model", 1, 0))
        assert page.next() == ["data", " a\n\nevent: retry\n"]
        restart(signal.SIGKILL)
        stream.append(euro[1:], ("model", 1, 1))
        assert [page.next(), page.next()] == [["open"], ["data", "€"]]
        restart(signal.SIGTERM)
        stream.append(b"b", ("model", 2, 0))
        stream.close()
        seen = [it for it in iter(page.next, ["closed"]) if it != ["open"]]
        assert [name for name, _ in seen] == ["retry", "data"]
        assert (json.loads(seen[0][1]), seen[1][1]) == ({"producer": "model", "attempt": 2}, "b")


def test_a_page_reads_with_a_token_and_does_nothing_else(page, server):
    def ask(*command):
        page.send(command)
        return page.next()

    stream = Stream(server, content_type="text/html").create()
    html = "<title>stored</title><script>document.title = 'has run'</script>"
    offset, token = stream.append(html.encode()), stream.token()
    assert ask("fetch", stream.url, {"headers": {"authorization": f"Bearer {token['token']}"}}) == [200, html, offset]
    status, body, _ = ask("fetch", url(server, stream.token("0.000001s")), {})
    assert status == 401 and "expired" in body
    assert ask("fetch", stream.url, {}) == ["blocked"]
    text = Stream(server, content_type=TEXT).create()
    ask("fetch", text.url, {"method": "POST", "body": "of the page", "mode": "no-cors"})
    assert text.request().body == b""
    assert ask("follow", url(server, token) + "x") == ["closed"]
    assert ask("visit", stream.url) == ["stored", "null"]
