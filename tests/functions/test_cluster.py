"""Functions on three nodes over PostgreSQL."""

import signal
from functools import partial

import pytest
from shop import Shop, counts_survive


@pytest.mark.parametrize("connects", [False, True])
def test_runs_go_on_when_nodes_come_and_go(cluster, tmp_path, connects):
    own, killed, stopped = cluster.start(3)
    shop = Shop(own, tmp_path)
    try:
        app = shop.open(connects=connects)
        waits = [shop.send("wait", order=order) for order in range(6)]
        faults = [(stopped, signal.SIGTERM), (killed, signal.SIGKILL), (own, signal.SIGKILL)]
        counts_survive(shop, app, *[partial(node.restart, how) for node, how in faults])
        for order, event in enumerate(waits):
            Shop(killed, tmp_path).send("paid", order=order)
            assert shop.result(event) == {"order": order}
        assert shop.result(shop.send("publish")) == ["news", "status", {"shipped": True}]
    finally:
        shop.close()
