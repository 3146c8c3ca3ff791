"""How often a node with a cold store talks to its database. It tries until one measurement is good, as test_queries.py does."""

import time

from cold import await_cold, finished
from members import Relay, patiently
from test_queries import SYNC


def test_an_idle_mover_and_keeper_send_next_to_no_queries(cluster, tmp_path):
    trips = []
    relay = Relay(cluster.postgres.port, see=lambda sent: trips.extend([sent] * sent.count(SYNC)))
    url = f"postgres://postgres@127.0.0.1:{relay.port}/{cluster.database}"
    (tmp_path / "bucket").mkdir()
    [node] = cluster.start(1, {"--store": url, "--cold-store": (tmp_path / "bucket").as_uri(), "--cold-after": "0s"})
    finished(node.client())
    await_cold(cluster.url, 1)

    def measure():
        trips.clear()
        time.sleep(3.5)
        print(len(trips), "queries in 3.5 s")
        return 0 < len(trips) <= 3

    patiently(measure)
