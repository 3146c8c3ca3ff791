"""A planned stop and a hand-over let the calls end that are under way (docs/reference/functions.md#restarts)."""

from http.client import HTTPConnection

import pytest
from attached_shop import open_app
from client import eventually
from conftest import OwnShop
from own_server import Server
from shop import PATIENCE, Shop

WAITING = "waiting for the calls to apps"


@pytest.fixture
def alone(tmp_path):
    shop = OwnShop(tmp_path, is_guarded=False)
    shop.options += ["--log-level", "info", "--dynamic-config-value", 'functions.drainTimeout="1h"']
    shop.restart()
    yield shop
    shop.close()


def hold(shop, app, release, count):
    """Starts runs whose steps last until the file `release` exists."""
    events = shop.send_all([{"name": "held", "data": {"until": str(release)}}] * count)
    eventually(lambda: len(app.logged("held")) == count, PATIENCE)
    return events


def has_logged(server, words):
    return words in server.log()


def start_again(shop):
    assert shop.server.child.wait(PATIENCE) == 0
    shop.server = Server(*shop.options, after=shop.server)


@pytest.mark.parametrize("connects", [False, True])
def test_a_stop_waits_for_a_step_and_begins_no_other(alone, tmp_path, connects):
    app, release = alone.open(connects=connects), tmp_path / "release"
    [event] = hold(alone, app, release, 1)
    alone.server.child.terminate()
    eventually(lambda: has_logged(alone.server, WAITING), PATIENCE)
    late = alone.send("count", run=0, steps=1)
    alone.why(late, "WAITS_FOR_TURN")
    release.touch()
    alone.server.child.wait(PATIENCE)
    assert app.logged("count") == []
    start_again(alone)
    alone.result(event)
    assert (alone.result(late), len(app.logged("held"))) == ([0], 1)


def test_a_stop_waits_for_an_endpoint_in_sync_mode(alone, tmp_path):
    app, release = open_app(alone), tmp_path / "release"
    client = HTTPConnection(app.address, timeout=PATIENCE)
    client.request("GET", f"/held?until={release}")
    eventually(lambda: len(app.logged("held")) == 1, PATIENCE)
    alone.server.child.terminate()
    eventually(lambda: has_logged(alone.server, WAITING), PATIENCE)
    release.touch()
    assert client.getresponse().status == 200
    start_again(alone)
    [run] = alone.api("function-runs", onlyEndpoints="true")["runs"]
    assert run["status"] == "FUNCTION_RUN_STATUS_COMPLETED"


def test_a_call_with_many_steps_ends_at_its_next_checkpoint(alone):
    app = alone.open()
    alone.send("count", run=0, steps=5000)
    eventually(lambda: app.logged("count") or None, PATIENCE)
    alone.server.child.terminate()
    start_again(alone)
    before = len(app.logged("count"))
    eventually(lambda: len(app.logged("count")) > before + 3, PATIENCE)
    counted = [n for _, n in app.logged("count")]
    assert counted == list(range(len(counted)))


def test_a_stop_waits_no_longer_than_the_operator_allows(alone, tmp_path):
    alone.options += ["--dynamic-config-value", 'functions.drainTimeout="10ms"']
    alone.restart()
    app, release, stopped = alone.open(), tmp_path / "release", alone.server
    [event] = hold(alone, app, release, 1)
    stopped.child.terminate()
    start_again(alone)
    assert has_logged(stopped, "have not ended within functions.drainTimeout")
    release.touch()
    alone.result(event)
    assert len(app.logged("held")) == 2


PATIENT = {"--dynamic-config-value": 'functions.drainTimeout="1h"'}


def await_without_fence(leases, condition):
    """The calls of a fenced node are made again, as after a crash."""

    def check():
        is_met = condition()
        leases.check_no_fence()
        return is_met

    eventually(check, PATIENCE)


def await_clean_exit(leases, node):
    await_without_fence(leases, lambda: node.child.poll() is not None)
    assert node.child.returncode == 0


@pytest.mark.parametrize("connects", [False, True])
def test_a_node_that_leaves_keeps_only_the_shards_with_calls(cluster, leases, tmp_path, connects):
    leaving, staying, _ = cluster.start(3, PATIENT)
    shop, release = Shop(leaving, tmp_path), tmp_path / "release"
    try:
        apps = [shop.open(connects=connects)]
        events = shop.send_all([{"name": "held", "data": {"until": str(release)}}] * (5 if connects else 40))
        await_without_fence(leases, lambda: len(apps[0].logged("held")) == len(events))
        leaving.child.terminate()
        await_without_fence(leases, lambda: WAITING in leaving.log() and "handing shards over" in leaving.log().split(WAITING)[1])
        assert leaving.child.poll() is None
        release.touch()
        await_clean_exit(leases, leaving)
        shop.server = staying
        apps.append(shop.open(connects=connects))
        for event in events:
            shop.result(event)
        leases.check_no_fence()
        assert sum(len(app.logged("held")) for app in apps) == len(events)
    finally:
        shop.close()


def test_the_calls_that_wait_for_a_worker_do_not_begin_on_a_node_that_leaves(cluster, leases, tmp_path):
    staying, leaving = cluster.start(2, PATIENT)
    shop, first, never = Shop(staying, tmp_path), tmp_path / "first", tmp_path / "never"
    try:
        # The worker takes five calls at a time.
        app = shop.open(connects=True)
        shop.send_all([{"name": "held", "data": {"until": str(first)}}] * 5)
        await_without_fence(leases, lambda: len(app.logged("held")) == 5)
        for event in shop.send_all([{"name": "held", "data": {"until": str(never)}}] * 4):
            shop.why(event, "FUNCTION_RUNS")
        leaving.child.terminate()
        await_without_fence(leases, lambda: leaving.child.poll() is not None or WAITING in leaving.log())
        first.touch()
        await_clean_exit(leases, leaving)
        await_without_fence(leases, lambda: len(app.logged("held")) == 9)
    finally:
        shop.close()


def test_a_node_that_joins_gets_a_shard_when_its_calls_have_ended(cluster, leases, tmp_path):
    [first] = cluster.start(1, PATIENT)
    shop, release = Shop(first, tmp_path), tmp_path / "release"
    try:
        app = shop.open()
        # Eight shards drain at a time. With more calls, all of the first eight may have one, and then none moves.
        events = hold(shop, app, release, 20)
        cluster.add(PATIENT).await_readiness()
        # The shards without calls have moved, so the others were due, too.
        await_without_fence(leases, lambda: "handing shards over" in first.log())
        release.touch()
        cluster.await_shares(32, 32)
        for event in events:
            shop.result(event)
        leases.check_no_fence()
        assert len(app.logged("held")) == len(events)
    finally:
        shop.close()
