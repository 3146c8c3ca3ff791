"""Lets the program in STEADFAST_BINARY write a fixture, and records its answers about that fixture (README.md)."""

import argparse
import json
import re
import shutil
import socket
import sqlite3
import struct
import subprocess
import tarfile
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

import cold
from cassandra_ring import Ring, fresh_keyspace
from cassandra_rows import select_rows
from client import eventually
from kinds import KINDS, Batches
from postgres import Postgres, program
from stores import (
    ANSWERS,
    AUDIT,
    BUCKET,
    DATABASE,
    DUMP,
    EXPORT,
    FIXTURES,
    ROWS,
    SITE,
    load,
    serving,
    steadfast,
    stop,
)

SLOW_BATCHES = ("--dynamic-config-value", "worker.batcherRPS=1")
# A namespace with archives stores the URL of its bucket, so this path is the same on every machine.
FOLDER = Path("/tmp/steadfast-fixture")


def fill(store, kinds, flags, is_killed):
    with serving(*store, *flags) as server:
        for name in kinds:
            KINDS[name](server).write()
        if "--cold-store" in flags:
            closed = server.client("CountWorkflowExecutions", query="ExecutionStatus != 'Running'").count
            eventually(lambda: cold.cold_runs(store[1]) >= closed)
        if not is_killed:
            stop(server)


def write_sqlite(folder, kinds, flags):
    fill(["--db-filename", str(folder / DATABASE)], kinds, flags, is_killed=True)
    with tempfile.TemporaryDirectory() as scratch:
        # To read the file changes it.
        copy = shutil.copytree(folder, Path(scratch) / "copy")
        with closing(sqlite3.connect(copy / DATABASE)) as database:
            [version] = database.execute("PRAGMA user_version").fetchone()
            # While the runs move to a bucket, the tables catch up with the redo log.
            if version >= 9 and "--cold-store" not in flags:
                check_redo_log(database, (copy / f"{DATABASE}-redo").read_bytes())
    return version


def check_redo_log(database, log):
    [generation] = database.execute("SELECT generation FROM redo").fetchone()
    # Each of the log's two segments begins with a checksum, a length and a generation.
    generations = [struct.unpack_from("<IIq", log, start)[2] for start in (0, 1 << 20)]
    assert generation in generations, "the tables have all that is in the redo log: try again"


def write_export(folder, kinds, flags):
    with tempfile.TemporaryDirectory() as scratch:
        store = ["--db-filename", f"{scratch}/{DATABASE}"]
        fill(store, kinds, flags, is_killed=False)
        steadfast("export", *store, folder / EXPORT)
    return int(re.match(rb"steadfast export (\d+)", (folder / EXPORT).read_bytes())[1])


def anonymous(dump):
    """Masks this machine in the audit log, and in the names of nodes. These are inside protobuf, so their length must stay."""
    host = socket.gethostname().encode()
    node, masked = (name + b" (127." for name in (host, b"x" * len(host)))
    return re.sub(r"operator:\S+", "operator:user@host", dump).replace(node.hex(), masked.hex())


def write_postgres(folder, kinds, flags, url, has_site):
    if has_site:
        steadfast("site", "init", "--store", url, *SITE)
        flags = [*flags, *SITE]
    fill(["--store", url], kinds, flags, is_killed=False)
    dump = subprocess.check_output([program("pg_dump"), "--no-owner", "--no-privileges", url], text=True)
    # Older versions of PostgreSQL do not know these lines.
    (folder / DUMP).write_text(re.sub(r"(?m)^(\\(un)?restrict |SET transaction_timeout).*\n", "", anonymous(dump)))
    return int(re.search(r"COPY steadfast\.steadfast .*\n(\d+)", dump)[1])


def write_cassandra(folder, kinds, flags, url):
    steadfast("migrate", "--store", url)
    fill(["--store", url], kinds, flags, is_killed=True)
    (folder / ROWS).write_text(anonymous(json.dumps(select_rows(url))))
    return 1


def answers_about(folder, kinds, flags, url):
    with tempfile.TemporaryDirectory() as scratch:
        copy = shutil.copytree(folder, Path(scratch) / "copy")
        with serving(*load(copy, url), *flags) as server:
            assert not Batches(server).has_ended("open"), "the batch has ended already: try again"
            return {name: KINDS[name](server).read() for name in kinds}


def pack(folder, fixture):
    with tarfile.open(fixture, "x:xz") as archive:
        for path in sorted(it for it in folder.rglob("*") if it.is_file()):
            member = tarfile.TarInfo(str(path.relative_to(folder)))
            member.size = path.stat().st_size
            with path.open("rb") as file:
                archive.addfile(member, file)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("format", choices=["sqlite", "postgres", "cassandra", "export"])
    parser.add_argument("commit", help="the commit of the program")
    parser.add_argument("--without", nargs="+", default=[], choices=KINDS, help="what the program or the format does not have")
    parser.add_argument("--cold", action="store_true", help="move the closed runs to a bucket, which the fixture includes")
    parser.add_argument("--site", action="store_true", help="make the PostgreSQL database the active site")
    arguments = parser.parse_args()
    if not arguments.cold:
        arguments.without.append("Archives")
    kinds = [name for name in KINDS if name not in arguments.without]
    flags = SLOW_BATCHES + (AUDIT if "Audit" in kinds else ())
    with ExitStack() as stack:
        folder, url = FOLDER, None
        folder.mkdir()
        stack.callback(shutil.rmtree, folder)
        writing = [*flags, *(cold.cold_flags(folder / BUCKET) + cold.SHORT_RETENTION if arguments.cold else [])]
        if arguments.format == "postgres":
            postgres = Postgres()
            stack.callback(postgres.stop)
            version = write_postgres(folder, kinds, writing, postgres.url(postgres.create_database()), arguments.site)
            url = postgres.url(postgres.create_database())
        elif arguments.format == "cassandra":
            hosts = stack.enter_context(Ring()).addresses()
            version = write_cassandra(folder, kinds, writing, f"cassandra://{hosts}/{fresh_keyspace()}")
            url = f"cassandra://{hosts}/{fresh_keyspace()}"
        else:
            version = {"sqlite": write_sqlite, "export": write_export}[arguments.format](folder, kinds, writing)
        (folder / ANSWERS).write_text(json.dumps(answers_about(folder, kinds, flags, url), indent=1))
        pack(folder, FIXTURES / f"{arguments.format}-{version}-{arguments.commit}.tar.xz")


if __name__ == "__main__":
    main()
