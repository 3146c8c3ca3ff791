"""How often a node with a cold store talks to its database."""

import time

from cold import await_cold, finished
from members import Relay
from test_queries import SYNC, await_idleness
from windows import no_stall


def test_an_idle_mover_and_keeper_send_next_to_no_queries(cluster, tmp_path):
    trips = []
    relay = Relay(cluster.postgres.port, see=lambda sent: trips.extend([sent] * sent.count(SYNC)))
    url = f"postgres://postgres@127.0.0.1:{relay.port}/{cluster.database}"
    (tmp_path / "bucket").mkdir()
    [node] = cluster.start(1, {"--store": url, "--cold-store": (tmp_path / "bucket").as_uri(), "--cold-after": "0s"})
    finished(node.client())
    await_cold(cluster.url, 1)

    await_idleness(trips)
    # This time has four heartbeats and, because their pauses grow, at most one round of the periodic checks.
    with no_stall(3):
        time.sleep(14)
        count = len(trips)
    print(count, "queries in 14 s")
    assert 0 < count <= 12
