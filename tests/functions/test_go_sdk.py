"""The real Go SDK (docs/reference/functions.md#the-go-sdk). test_protocol.py has the same facts without Go."""

import subprocess

import pytest
from shop import HERE, counts_survive

pytestmark = [pytest.mark.nightly, pytest.mark.needs("go")]
SOURCE = HERE / "go_app"


@pytest.fixture(scope="session")
def go_app(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "shop"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=SOURCE, check=True)
    return program


def test_the_app_passes_the_linters():
    assert subprocess.check_output(["gofmt", "-l", "."], cwd=SOURCE) == b""
    subprocess.run(["go", "vet"], cwd=SOURCE, check=True)


@pytest.mark.parametrize("mode", ["shop", "guarded"])
@pytest.mark.parametrize("option", ["plain", "streaming", "checkpoints", "connect"])
def test_all_kinds_of_steps(request, monkeypatch, go_app, mode, option):
    monkeypatch.setenv("SHOP_OPTION", option)
    shop = request.getfixturevalue(mode)
    app = shop.open(go_app, connects=option == "connect")
    data = {"order": 7, "z": "é\u2028😀<&>", "a": [1.5, 1e21, None]}
    tour, panics, large = shop.send("tour", **data), shop.send("panics"), shop.send("large")
    assert "payment" in shop.why(tour, "WAITS_FOR_EVENT")
    shop.send("paid", order=8)
    shop.send("paid", order=7)
    assert shop.result(tour) == {"first": data, "paid": {"order": 7}, "both": ["left", "right"], "flaky": 1, "doubled": 42}
    assert [app.logged(step) for step in ("first", "left", "right", "flaky")] == [[data], ["left"], ["right"], [0, 1]]
    assert "function panicked: no such account" in shop.run_of(panics, "Failed")["output"]["message"]
    assert (shop.result(large), app.logged("part")) == (4 << 20, [0, 1])


def test_the_server_asks_the_app_for_its_functions(guarded, go_app):
    guarded.api("apps", {"url": guarded.start(go_app).url})
    assert guarded.result(guarded.send("double", n=2)) == 4


def test_a_worker_that_connects_again_survives_the_kill_of_an_idle_server(guarded, go_app):
    guarded.open(go_app, connects=True)
    guarded.restart()
    assert guarded.result(guarded.send("double", n=2)) == 4


@pytest.mark.parametrize("connects", [False, True])
def test_runs_survive_kills_of_the_server_and_the_app(guarded, go_app, connects):
    app = guarded.open(go_app, connects)

    def restart_app():
        app.kill()
        app.start()

    counts_survive(guarded, app, guarded.restart, restart_app)
