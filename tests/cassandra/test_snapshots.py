"""A backup under load, and its restore (docs/operate/cassandra.md)."""

import shlex
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from client import PATIENCE, eventually
from keyspaces import Keyspace, running
from ledger import LARGE, Ledger
from moved import refused_start, steadfast
from own_server import binary


@dataclass
class Backup:
    source: Keyspace
    manifest: Path
    snapshots: dict[int, Path]
    ledger: Ledger
    earlier_calls: int

    def check(self, keyspace):
        with running(keyspace.url) as [node]:
            self.ledger.check(node, self.earlier_calls)


@pytest.fixture(scope="module")
def backup(module_ring, tmp_path_factory):
    source, folder = Keyspace(module_ring.addresses()).migrate(), tmp_path_factory.mktemp("backup")
    snapshot = ["snapshot", "--tag", "monday", "--table", "pages", source.name]
    first, second, third = (shlex.join(it.nodetool_command(*snapshot)) for it in module_ring.replicas.values())
    # A checkpoint comes between the first two snapshots.
    script = f"{first}; touch pause; while [ -e pause ]; do sleep 1; done; {second}; sleep 20; {third}"
    with running(source.url, 2) as nodes, Ledger(nodes, LARGE) as ledger:
        ledger.fill()
        calls = len(ledger.acknowledged)
        with subprocess.Popen([binary(), "backup", "manifest", *source.store, "--snapshot-command", script], cwd=folder) as program:
            try:
                eventually((folder / "pause").exists)
                checkpoints = sum(ledger.checkpoints())
                eventually(lambda: sum(ledger.checkpoints()) > checkpoints, 2 * PATIENCE, every=1)
            finally:
                (folder / "pause").unlink(missing_ok=True)
        assert program.returncode == 0
    snapshots = {}
    for number, replica in module_ring.replicas.items():
        [taken] = replica.folder.glob(f"data/{source.name}/pages-*/snapshots/monday")
        snapshots[number] = shutil.copytree(taken, folder / str(number) / source.name / "pages")
    yield Backup(source, folder / "manifest", snapshots, ledger, calls)
    shutil.rmtree(folder)


def test_each_host_imports_its_own_snapshot(ring, backup):
    new = Keyspace(ring.addresses())
    assert "steadfast migrate" in steadfast("restore", backup.manifest, *new.store, fails=True)
    new.migrate()
    assert "load the snapshots of all hosts" in steadfast("restore", backup.manifest, *new.store, fails=True)
    for number, snapshot in backup.snapshots.items():
        ring.nodetool(number, "import", "--copy-data", new.name, "pages", str(snapshot))
    assert "steadfast restore" in refused_start(*new.store)
    steadfast("restore", backup.manifest, *new.store)
    backup.check(new)


def test_sstableloader_loads_the_snapshots(ring, backup):
    new = Keyspace(ring.addresses()).migrate()
    for snapshot in backup.snapshots.values():
        ring.replicas[1].sstableloader("--target-keyspace", new.name, str(snapshot))
    steadfast("restore", backup.manifest, *new.store)
    backup.check(new)


def test_a_restore_leaves_a_used_keyspace_alone(backup):
    assert "has data already" in steadfast("restore", backup.manifest, *backup.source.store, fails=True)
    assert "not available on Cassandra" in steadfast("restore", backup.manifest, *backup.source.store, "--replace", fails=True)
    with running(backup.source.url) as [node]:
        backup.ledger.check(node)


def test_a_damaged_manifest_is_refused(backup, tmp_path):
    whole, file = backup.manifest.read_bytes(), tmp_path / "damaged"
    for content in (b"", whole[:-1], whole[:-99] + bytes([whole[-99] ^ 1]) + whole[-98:]):
        file.write_bytes(content)
        assert "is damaged" in steadfast("restore", file, *backup.source.store, fails=True)


def test_without_snapshots_there_is_no_manifest(backup, tmp_path):
    command = ["backup", tmp_path / "manifest", *backup.source.store]
    assert "--snapshot-command" in steadfast(*command, fails=True)
    for failing in ("exit 3", "false; true", "no-such-nodetool snapshot"):
        assert "there is no backup" in steadfast(*command, "--snapshot-command", failing, fails=True)
    # As from a variable that is not set.
    assert "--snapshot-command" in steadfast(*command, "--snapshot-command", "", fails=True)
    assert not list(tmp_path.iterdir())
