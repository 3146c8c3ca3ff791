"""The conformance suite and the official clients of Durable Streams."""

import json
import os
import subprocess
from itertools import islice

import durable_streams
import pytest
from streams import HERE, TEXT, Program, Stream


def test_the_conformance_suite_passes_without_forks(server, tmp_path, record_property):
    report = tmp_path / "report.json"
    command = ["node", "../../node_modules/vitest/vitest.mjs", "run", "--testNamePattern=^(?!Fork - )", "--no-cache"]
    # Some of its tests must finish within a time to live of two seconds. conformance.test.js repeats only those, if they were late.
    command += ["--retry=3", "--testTimeout=60000", "--reporter=json", f"--outputFile={report}"]
    variables = {**os.environ, "STREAMS_URL": f"http://{server.http_address}/streams/default/named"}
    output = subprocess.run(command, cwd=HERE, env=variables, stdout=subprocess.PIPE, text=True, check=False).stdout
    for line in output.splitlines():
        if line.startswith("REPEATED "):
            record_property("repeated", line)
    [results] = json.loads(report.read_text())["testResults"]
    tests = results["assertionResults"]
    assert {test["fullName"]: test["failureMessages"][:1] for test in tests if test["status"] == "failed"} == {}
    assert sum(test["status"] == "passed" for test in tests) > 200, results["message"]


@pytest.mark.parametrize("live", ["sse", "long-poll"])
def test_the_javascript_client_follows_a_stream_to_its_end(secured, live):
    stream = Stream(secured, headers=secured.admin.headers).create()
    stream.append("stored")
    with Program("reader.js", stream.url, live, stream.token()["token"]) as reader:
        assert reader.next() == ["stored"]
        for attempt, word in enumerate(["first\r\n", "second"]):
            stream.append(word, ("p", attempt, 0))
            assert reader.next() == [word]
        stream.close()
        assert reader.next() is None


def test_the_javascript_client_gets_a_stream_of_several_pages_at_once(server):
    stream = Stream(server).create()
    for start in range(0, 3000, 500):
        stream.append(list(range(start, start + 500)))
    with Program("reader.js", stream.url, "false") as reader:
        assert reader.next() == list(range(3000))


@pytest.mark.parametrize("live", ["sse", "long-poll"])
def test_the_python_client_writes_and_follows(server, live):
    url = Stream(server).url
    with durable_streams.DurableStream.create(url, content_type="application/json") as writer:
        first = writer.append({"n": 1})
        writer.append({"n": 2})
        with durable_streams.stream(url, offset=first.next_offset, live=live) as reader:
            messages = reader.iter_json()
            assert next(messages) == {"n": 2}
            writer.append({"n": 3})
            assert next(messages) == {"n": 3}
        writer.delete()
    with pytest.raises(durable_streams.StreamNotFoundError):
        durable_streams.stream(url, live=False)


def test_the_python_client_gets_whole_characters(server):
    stream = Stream(server, content_type=TEXT).create()
    stream.append(" 1 €".encode()[:-1])
    with durable_streams.stream(stream.url, offset="-1", live="sse") as reader:
        parts = reader.iter_text()
        assert next(parts) == " 1 "
        stream.append("€".encode()[-1:])
        assert list(islice(parts, 1)) == ["€"]
