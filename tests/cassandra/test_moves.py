"""Export and import between Cassandra and the other stores (docs/migrate/between-stores.md)."""

import subprocess

import pytest
from client import eventually
from keyspaces import Keyspace, running
from ledger import Ledger
from moved import Deployment, refused_start, serving, steadfast
from own_server import binary


@pytest.fixture(scope="module")
def exported(tmp_path_factory):
    folder = tmp_path_factory.mktemp("exported")
    with serving("-f", folder / "app.db", "--audit") as server:
        deployment = Deployment(server)
        shown = deployment.shown(server)
    steadfast("export", "-f", folder / "app.db", folder / "app.export")
    return deployment, shown, folder / "app.export"


def test_a_deployment_moves_through_all_stores(exported, hosts, postgres, tmp_path):
    deployment, shown, file = exported
    first, second = (Keyspace(hosts).migrate().store for _ in range(2))
    last = ["-f", tmp_path / "last.db"]
    for place in (first, ["--store", postgres.url(postgres.create_database())], second, last):
        steadfast("import", file, *place)
        assert "has data already" in steadfast("import", file, *place, fails=True)
        with serving(*place, "--audit") as server:
            assert deployment.shown(server) == shown
        file = tmp_path / "next.export"
        steadfast("export", "--move", "--overwrite", *place, file)
        assert "would run twice" in refused_start(*place)
    for place in (second, last):
        steadfast("export", "--undo-move", *place)
        with serving(*place) as server:
            deployment.finish(server)


def test_a_live_export_has_all_that_was_acknowledged_before_it(hosts, tmp_path):
    old, new, file = Keyspace(hosts).migrate(), Keyspace(hosts).migrate(), tmp_path / "app.export"
    with running(old.url, 2) as nodes, Ledger(nodes) as ledger:
        ledger.progress()
        for flags in ([], ["--move"]):
            assert "a server uses" in steadfast("export", *flags, *old.store, file, fails=True)
        calls = len(ledger.acknowledged)
        steadfast("export", "--live", *old.store, file)
        ledger.progress()
    steadfast("import", file, *new.store)
    with running(new.url) as [node]:
        ledger.check(node, calls)
    # The killed nodes are still members.
    steadfast("export", "--overwrite", *old.store, file)


def cut_short(keyspace, part):
    assert "incomplete" in steadfast("import", *keyspace.store, input=part, fails=True)


def killed(keyspace, part):
    with subprocess.Popen([binary(), "import", *keyspace.store], stdin=subprocess.PIPE) as command:
        command.stdin.write(part)
        command.stdin.flush()
        eventually(lambda: keyspace.cql(f"SELECT part FROM {keyspace.name}.pages LIMIT 1"))
        command.kill()


@pytest.mark.parametrize("interrupt", [cut_short, killed])
def test_an_interrupted_import_can_be_repeated(interrupt, exported, hosts, tmp_path):
    deployment, shown, file = exported
    keyspace = Keyspace(hosts).migrate()
    interrupt(keyspace, file.read_bytes()[:-40])
    assert "did not finish" in steadfast("export", *keyspace.store, tmp_path / "half", fails=True)
    assert "import that has not finished" in refused_start(*keyspace.store)
    steadfast("import", file, *keyspace.store)
    with serving(*keyspace.store, "--audit") as server:
        assert deployment.shown(server) == shown
        deployment.finish(server)
