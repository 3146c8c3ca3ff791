"""`steadfast export` and `steadfast import` (docs/migrate/between-stores.md)."""

import sqlite3
import subprocess
from contextlib import closing

import pytest
from moved import Deployment, refused_start, serving, steadfast
from own_server import binary


def change(file, statement):
    with closing(sqlite3.connect(file)) as database, database:
        database.execute(statement)


def test_a_deployment_moves_to_postgres_and_back(tmp_path, postgres):
    first, last, file = tmp_path / "first.db", tmp_path / "last.db", tmp_path / "app.export"
    store = ["--store", postgres.url(postgres.create_database())]
    # As after some restarts: a new store would begin with smaller task ids.
    with serving("-f", first):
        pass
    assert "has data already" in steadfast("import", "-f", first, fails=True, input=b"steadfast export 1\n")
    change(first, "UPDATE shards SET epoch = epoch + 9")
    with serving("-f", first, "--audit", killed=True) as server:
        deployment = Deployment(server)
        before = deployment.shown(server)
        assert "a server uses" in steadfast("export", "-f", first, file, fails=True)
        assert "a server uses" in steadfast("import", "-f", first, fails=True, input=b"steadfast export 1\n")
        assert not file.exists()

    with subprocess.Popen([binary(), "export", "-f", first], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as export:
        printed = steadfast("import", *store, "--cluster-name", "prod", stdin=export.stdout)
        assert export.stderr.read() == b""
    assert "namespaces              2\n  workflow runs           1 open, 1 closed" in printed
    assert 'belongs to the cluster "prod"' in refused_start(*store)
    with serving(*store, "--cluster-name", "prod", "--audit", killed=True) as server:
        assert deployment.shown(server) == before
        assert "a server uses" in steadfast("export", *store, file, fails=True)
        steadfast("export", *store, file, "--live")

    assert "--overwrite" in steadfast("export", *store, file, fails=True)
    # The killed server has left its row behind.
    steadfast("export", *store, file, "--overwrite")
    assert file.stat().st_mode & 0o777 == 0o600
    assert "has data already" in steadfast("import", file, *store, fails=True)
    steadfast("import", file, "-f", last)
    with serving("-f", last, "--audit") as server:
        assert deployment.shown(server) == before
        deployment.finish(server)
    assert "has data already" in steadfast("import", file, "-f", last, fails=True)


@pytest.fixture(scope="module")
def exported(tmp_path_factory):
    folder = tmp_path_factory.mktemp("exported")
    with serving("-f", folder / "app.db", "--audit") as server:
        deployment = Deployment(server)
        shown = deployment.shown(server)
    # As after an upgrade that changes the format of snapshots.
    change(folder / "app.db", "UPDATE snapshots SET bytes = x'ff'")
    steadfast("export", "-f", folder / "app.db", folder / "app.export")
    return deployment, shown, folder


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_no_server_starts_on_half_an_import(kind, exported, tmp_path, request):
    deployment, shown, folder = exported
    whole = (folder / "app.export").read_bytes()
    place = ["-f", tmp_path / "new.db"]
    if kind == "postgres":
        postgres = request.getfixturevalue("postgres")
        place = ["--store", postgres.url(postgres.create_database())]
    assert "incomplete" in steadfast("import", *place, input=whole[:-40], fails=True)
    assert "did not finish" in steadfast("export", *place, tmp_path / "half", fails=True)
    assert "import that has not finished" in refused_start(*place)
    steadfast("import", *place, input=whole)
    with serving(*place, "--audit") as server:
        assert deployment.shown(server) == shown
        deployment.finish(server)


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_no_server_starts_on_a_store_whose_work_has_moved(kind, exported, tmp_path, request):
    deployment, shown, folder = exported
    old, new, file = ["-f", tmp_path / "old.db"], ["-f", tmp_path / "new.db"], tmp_path / "app.export"
    if kind == "postgres":
        postgres = request.getfixturevalue("postgres")
        old = ["--store", postgres.url(postgres.create_database())]
    steadfast("import", folder / "app.export", *old)
    for _ in range(2):
        steadfast("export", "--move", "--overwrite", *old, file)
    assert "has data already" in steadfast("import", file, *old, fails=True)
    assert "has moved" in steadfast("import", "--accept-partial", *old, fails=True)
    assert "would run twice" in refused_start(*old)
    steadfast("import", file, *new)
    steadfast("export", "--undo-move", *old)
    assert "--overwrite" in steadfast("export", "--move", *old, file, fails=True)
    for place in (new, old):
        with serving(*place, "--audit") as server:
            assert deployment.shown(server) == shown


def test_a_move_that_fails_says_that_the_store_is_marked(exported, tmp_path):
    old, file = tmp_path / "old.db", tmp_path / "app.export"
    steadfast("import", exported[2] / "app.export", "-f", old)
    change(old, "DELETE FROM journal WHERE seq = 1")
    assert "--undo-move" not in steadfast("export", "-f", old, file, fails=True)
    said = steadfast("export", "--move", "-f", old, file, fails=True)
    assert "has lost records" in said and "--undo-move" in said
    assert "would run twice" in refused_start("-f", old)


def test_bad_input_changes_nothing(exported, tmp_path):
    _, _, folder = exported
    whole, file, new = (folder / "app.export").read_bytes(), tmp_path / "bad", tmp_path / "new.db"
    for content, refusal in [
        (whole[:-1], "incomplete"),
        (whole[:-99] + bytes([whole[-99] ^ 1]) + whole[-98:], "damaged"),
        (b"steadfast export 99" + whole[whole.index(b"\n") :], "use a newer one"),
        ((folder / "app.db").read_bytes(), "not from `steadfast export`"),
        (b"", "empty"),
    ]:
        file.write_bytes(content)
        assert refusal in steadfast("import", file, "-f", new, fails=True)
    assert "no database" in steadfast("export", "-f", new, tmp_path / "out", fails=True)
    assert list(tmp_path.iterdir()) == [file]

    steadfast("backup", "-f", folder / "app.db", new)
    change(new, "DELETE FROM journal WHERE seq = 40")
    assert '"open" has lost records' in steadfast("export", "-f", new, tmp_path / "out", fails=True)
