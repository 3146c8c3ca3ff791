"""`steadfast migrate` creates a keyspace."""

from concurrent.futures import ThreadPoolExecutor

from keyspaces import Keyspace, running


def test_migrations_at_the_same_time_give_each_table_one_id(ring):
    keyspace = Keyspace(ring.addresses())
    with ThreadPoolExecutor() as pool:
        list(pool.map(Keyspace.migrate, [keyspace] * 3))
    folders = {path.name for replica in ring.replicas.values() for path in (replica.folder / "data" / keyspace.name).iterdir()}
    assert sorted(name.split("-")[0] for name in folders) == ["heads", "log", "notes", "pages", "state"]
    with running(keyspace.url) as [node]:
        assert "at least 2 of 3 replicas" in node.output()
