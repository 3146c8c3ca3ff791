"""What an operator sees of a server on PostgreSQL: `doctor`, `/readyz`, and a feed of the audit log."""

import json
import os
import re
import subprocess
from pathlib import Path

import grpc
import pytest
from client import eventually
from http_api import request
from moved import serving, steadfast
from own_server import binary
from runbook import ROOT
from scene import Scene


def test_doctor_examines_the_database(postgres):
    name = postgres.create_database()
    store = ["--store", postgres.url(name)]

    def doctor(*flags):
        # The database of the tests does not sync its disk, so there is always something to do.
        return steadfast("doctor", *store, "--port", 0, "--http-port", 0, "--headless", *flags, fails=True)

    assert "has no tables yet" in doctor()
    assert "another port with --cluster-port" in doctor("--cluster-port", postgres.port)
    steadfast("migrate", *store)
    assert "is not damaged" in doctor()
    postgres.sql("INSERT INTO steadfast.journal VALUES (gen_random_uuid(), 1, '')", name)
    assert "1 rows that belong to no execution" in doctor()
    postgres.sql("UPDATE steadfast.steadfast SET cluster = 'one'", name)
    assert 'belongs to the cluster "one"' in doctor("--cluster-name", "two")


def test_a_node_is_not_ready_while_the_disk_of_the_database_is_full(postgres):
    name = postgres.create_database()
    with serving("--store", postgres.url(name)) as server:

        def becomes(status):
            eventually(lambda: request("GET", "/readyz", address=server.http_address).status == status or None)

        becomes(200)
        postgres.sql(
            "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';"
            "CREATE TRIGGER is_full BEFORE INSERT ON steadfast.journal EXECUTE FUNCTION refuse()",
            name,
        )
        epochs = "SELECT sum(epoch) FROM steadfast.shards"
        before = postgres.sql(epochs, name)
        with pytest.raises(grpc.RpcError, match="disk_full"):
            Scene(server.client).start()
        # The shard has opened its next epoch then, so only a probe can notice the disk.
        eventually(lambda: postgres.sql(epochs, name) != before or None)
        assert [request("GET", "/readyz", address=server.http_address).status for _ in range(3)] == [503] * 3
        postgres.sql("DROP TRIGGER is_full ON steadfast.journal", name)
        becomes(200)


def test_the_feed_of_the_audit_log_gets_an_entry_that_appears_late(tmp_path, postgres):
    name = postgres.create_database()
    script = re.search(r"<!-- run: feed -->\n```bash\n(.*?)```", (ROOT / "docs/operate/audit-log.md").read_text(), re.DOTALL)[1]
    with serving("--store", postgres.url(name), "--audit") as server:
        env = {"PATH": f"{Path(binary()).parent}{os.pathsep}{os.environ['PATH']}", "TEMPORAL_ADDRESS": server.address}

        def fed():
            subprocess.run(["bash", "-c", script], env=env, cwd=tmp_path, check=True)
            return [json.loads(line)["principal"] for line in (tmp_path / "audit.jsonl").read_text().splitlines()]

        assert fed() == []
        Scene(server.client).start()
        assert fed() == ["anonymous"]
        # As from another node, whose commit has taken a minute.
        late = "SELECT time - 60000000000, 1, namespace, refusal, 'late', action, subject, rest FROM steadfast.audit"
        postgres.sql(f"INSERT INTO steadfast.audit {late}", name)
        assert fed() == fed() == ["anonymous", "late"]
        # As after a run that was killed.
        file = tmp_path / "audit.jsonl"
        file.write_bytes(file.read_bytes()[:-9])
        assert fed() == ["anonymous", "late"]
        file.write_text("my notes")
        with pytest.raises(subprocess.CalledProcessError):
            fed()
        assert file.read_text() == "my notes"
