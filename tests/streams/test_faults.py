"""No message is lost or repeated over a stop, a kill or a takeover."""

import signal
import threading
from contextlib import contextmanager

import pytest
from client import PATIENCE, eventually
from http_api import repeating
from own_server import Server
from secured import ADMIN_KEY, ADMIN_PASSWORD
from sites import Sites
from streams import BROKEN, EVENT_SOURCE, Follower, Program, Stream, messages


class Writer(threading.Thread):
    """Appends 0, 1, 2 and so on until it is stopped. It repeats an append without an answer."""

    def __init__(self, stream):
        super().__init__(daemon=True)
        self.stream, self.count, self.stopped = stream, 0, threading.Event()
        self.start()

    def run(self):
        while not self.stopped.wait(0.02):
            eventually(lambda: self.stream.append(self.count, ("p", 0, self.count)), despite=BROKEN)
            self.count += 1

    def finish(self):
        self.stopped.set()
        self.join(PATIENCE)
        eventually(lambda: self.stream.close() or True, despite=BROKEN)
        return list(range(self.count))


def await_more(*followers):
    before = [len(messages(it.events)) for it in followers]
    eventually(lambda: all(len(messages(it.events)) > count + 3 for it, count in zip(followers, before)))


@contextmanager
def restartable(folder):
    """Yields a server, and a function that ends it with a signal and starts it again."""
    options = ["--headless", "--db-filename", str(folder / "steadfast.db")]
    servers = [Server(*options)]

    def restart(how):
        servers[-1].child.send_signal(how)
        servers[-1].child.wait()
        servers[-1].kill()
        servers.append(Server(*options, after=servers[-1]))

    try:
        yield servers[0], restart
    finally:
        servers[-1].kill()


def test_a_step_that_runs_again_after_a_kill_is_marked(tmp_path):
    with restartable(tmp_path) as (server, restart), Program("writers.js", "function", server.http_address) as app:
        # Each call of the step prints the path, and then waits. The test writes in its place.
        stream = Stream(server, app.next()).create()
        for sequence, word in enumerate(["Well", "yes", "indeed"]):
            stream.append(word, ("model", 0, sequence))
        restart(signal.SIGKILL)
        app.next()
        appends = [("indeed", 2), ("Well", 0), ("late", 3), ("no", 1)]
        assert [stream.post(word, ("model", 0, sequence)).status for word, sequence in appends] == [204, 200, 403, 200]
        assert [it.get("data", "mark") for it in stream.request(view="entries").json] == ["Well", "yes", "indeed", "mark", "Well", "no"]


def test_readers_and_their_tokens_outlast_kills_and_a_stop(tmp_path):
    with restartable(tmp_path) as (server, restart):
        stream = Stream(server).create()
        token, writer = stream.token()["token"], Writer(stream)
        followers = [Follower(stream, token=token) for _ in range(5)]
        for how in [signal.SIGKILL, signal.SIGTERM, signal.SIGKILL]:
            await_more(*followers)
            restart(how)
        await_more(*followers)
        written = writer.finish()
        assert [follower.all() for follower in followers] == [written] * 5


@pytest.mark.parametrize("live", ["sse", "long-poll"])
def test_the_javascript_client_outlasts_a_stop(tmp_path, live):
    with restartable(tmp_path) as (server, restart), Program("reader.js", (stream := Stream(server).create()).url, live) as reader:
        for number in range(3):
            stream.append(number)
            assert reader.next() == [number]
            if number == 1:
                restart(signal.SIGTERM)


def test_readers_on_all_nodes_outlast_takeovers(cluster, leases):
    nodes = cluster.start(3, {"--auth": True, "--admin-key": ADMIN_KEY, "--admin-password": ADMIN_PASSWORD})
    admin = {"authorization": f"Bearer {ADMIN_KEY}"}
    writers, followers, staying = [], [], []
    with leases.same_members(but=nodes[1:]):
        # With so many streams, it is likely that each node has some.
        for index in range(9):
            stream = Stream(nodes[0], headers=admin).create(send=repeating)
            token = stream.through(nodes[index % 3], admin).token(send=repeating)["token"]
            writers.append(Writer(stream))
            ways = [stream.through(node) for node in nodes]
            followers.append([Follower(*ways[first:], *ways[:first], token=token) for first in range(3)])
            staying.append(followers[-1][0])
        everybody = [follower for of_stream in followers for follower in of_stream]
        for node, how in [(nodes[1], signal.SIGKILL), (nodes[2], signal.SIGTERM)]:
            await_more(*everybody)
            node.child.send_signal(how)
            node.child.wait()
        await_more(*everybody)
        for writer, of_stream in zip(writers, followers):
            written = writer.finish()
            assert [follower.all() for follower in of_stream] == [written] * 3
    assert any(follower.connections == 1 for follower in staying)


def test_a_node_that_waits_for_its_site_lets_an_event_source_come_back(tmp_path):
    with Sites(tmp_path) as sites:
        sites.start()
        stream = Stream(sites.west.nodes[0])
        assert stream.request().status == 503
        [notice] = events = stream.events({"last-event-id": "7"}, token="any")
        assert (notice.name, notice.id, events.answer.headers["access-control-allow-origin"]) == ("notice", "7", "*")
        assert stream.request("POST", headers=EVENT_SOURCE).status == 503
