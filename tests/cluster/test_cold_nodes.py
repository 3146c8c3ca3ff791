"""Nodes with a cold store (docs/reference/storage.md#in-a-cluster)."""

import signal

from client import PATIENCE, eventually
from cold import await_cold, await_trouble, cold_runs, finished, history_bytes, run
from members import Node
from own_server import free_port
from sites import Sites


def cold(folder):
    folder.mkdir(exist_ok=True)
    return {"--cold-store": folder.as_uri(), "--cold-after": "0s"}


def await_log(words, *nodes):
    eventually(lambda: any(words in node.log() for node in nodes))


def restart_with(node, flags):
    node.command = [word for word in node.command if not word.startswith("--cold")]
    node.command += [f"{flag}={value}" for flag, value in flags.items()]
    node.restart(signal.SIGTERM)


def test_the_flag_is_rolled_out_and_in_again_and_a_killed_nodes_runs_stay_readable(cluster, tmp_path):
    flags, (first, second, third) = cold(tmp_path / "bucket"), cluster.start(3)
    scenes = [finished(first.client()) for _ in range(12)]
    before = [history_bytes(scene) for scene in scenes]

    def read_at(node):
        return [history_bytes(scene, node.client()) for scene in scenes]

    for node in (first, second):
        restart_with(node, flags)
    await_log("the work on cold runs waits", first, second)
    await_trouble(first, "has no --cold-store")
    assert cold_runs(cluster.url) == 0
    restart_with(third, flags)
    await_cold(cluster.url, 12)

    bare = cluster.add()
    assert bare.child.wait(PATIENCE) == 1 and "give --cold-store" in bare.log()
    third.child.kill()
    cluster.await_shares(32, 32)
    assert read_at(second) == before
    assert "nothing is missing" in run("cold", "check", "--address", first.address)

    run("cold", "recall", "--address", second.address)
    for node in (first, second):
        assert cold_runs(cluster.url) == 0
        restart_with(node, {})
    assert read_at(first) == before
    assert not any("quarantine" in node.log() for node in cluster.nodes)


def test_nothing_is_cut_while_a_folder_is_not_shared(cluster, tmp_path):
    # Each node has a folder of its own under one name.
    flags = {"--cold-store": "file:///proc/self/cwd/bucket", "--cold-after": "0s"}
    homes = [tmp_path / "one", tmp_path / "other"]
    for home in homes:
        (home / "bucket").mkdir(parents=True)
    nodes = [cluster.add(flags, cwd=homes[0])]
    eventually((homes[0] / "bucket" / "owner").exists)
    nodes.append(cluster.add(flags, cwd=homes[1]))
    for node in nodes:
        node.await_readiness()
    scene = finished(nodes[0].client())
    await_trouble(nodes[0], "must share a file:// cold store")
    assert cold_runs(cluster.url) == 0

    (homes[1] / "bucket").rename(homes[1] / "local")
    (homes[1] / "bucket").symlink_to(homes[0] / "bucket")
    await_cold(cluster.url, 1)
    assert history_bytes(scene, nodes[1].client())


def test_a_role_that_may_not_create_tables_gets_the_catalogue_from_migrate(cluster, tmp_path):
    run("migrate", "--store", cluster.url)
    role, flags = f"node_{cluster.database}", cold(tmp_path / "bucket")
    rights = "SELECT, INSERT, UPDATE, DELETE"
    cluster.sql(
        f"CREATE ROLE {role} LOGIN; GRANT USAGE ON SCHEMA steadfast TO {role};"
        f"GRANT {rights} ON ALL TABLES IN SCHEMA steadfast TO {role};"
        f"ALTER DEFAULT PRIVILEGES IN SCHEMA steadfast GRANT {rights} ON TABLES TO {role}"
    )
    node = Node(cluster.url.replace("//postgres@", f"//{role}@"), tmp_path / "node.log", flags)
    cluster.nodes.append(node)
    node.await_readiness()
    finished(node.client())
    await_log("steadfast migrate --cold-store", node)
    assert "to 4" in run("migrate", "--store", cluster.url, "--cold-store", flags["--cold-store"])
    await_cold(cluster.url, 1)


def test_the_second_site_reads_the_cold_runs_from_its_own_bucket(tmp_path):
    buckets = [cold(tmp_path / name)["--cold-store"] for name in ("east", "west")]
    with Sites(tmp_path) as sites:
        east, west = sites.east, sites.west
        east.run("init")
        sites.catch_up()
        old = east.add({"--cold-store": ",".join(buckets), "--cold-after": "0s"})
        new = west.add({"--cold-store": ",".join(reversed(buckets)), "--cold-after": "0s"})
        old.await_readiness()
        scene = finished(old.client())
        before = history_bytes(scene)
        await_cold(east.url, 1)
        sites.catch_up()

        old.child.kill()
        (tmp_path / "east").rename(tmp_path / "lost")
        west.promote()
        west.run("take-over", "--other-site-is-stopped")
        new.await_readiness()
        assert history_bytes(scene, new.client()) == before

        # The buckets follow the site.
        (tmp_path / "lost").rename(tmp_path / "east")
        finished(new.client())
        await_cold(west.url, 2)
        assert "only just become active" in run("cold", "adopt", "--yes", "--address", new.address)
        run("cold", "purge", "--yes", "--address", new.address)


def test_a_take_over_on_a_clone_erases_nothing_while_the_original_works(tmp_path):
    flags = cold(tmp_path / "bucket")
    with Sites(tmp_path) as sites:
        east, west = sites.east, sites.west
        east.run("init")
        sites.catch_up()
        # Neither site hears of the other.
        alone = {"--other-site": f"postgres://postgres@127.0.0.1:{free_port()}/postgres"}
        original = east.add(flags | alone)
        original.await_readiness()
        finished(original.client())
        await_cold(east.url, 1)
        sites.catch_up()
        west.promote()
        west.run("take-over", "--other-site-is-stopped", other_site=alone["--other-site"])
        clone = west.add(flags | alone)
        clone.await_readiness()
        assert "no run is erased now" in run("cold", "purge", "--yes", "--address", clone.address, code=1)

        finished(original.client())
        await_trouble(original, "steadfast cold adopt")
        assert "has gone on working" in run("cold", "purge", "--yes", "--address", clone.address, code=1)
        run("cold", "adopt", "--yes", "--address", original.address)
        assert "belongs to another database" in run("cold", "purge", "--yes", "--address", clone.address, code=1)
        await_cold(east.url, 2)
