"""The stores of the soak test, and their sizes. The name of a figure is its unit, a colon, and what it measures."""

import os
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

from own_server import free_port
from postgres import Postgres

Figures = dict[str, float]

# PostgreSQL's own defaults for what the other suites change. Its WAL is small, so that it is recycled early in the run.
SETTINGS = "wal_log_hints = off\nwal_keep_size = 0\nmax_wal_size = 128MB"
# The charts keep a row for each name and hour for eight days, so these rows cannot level off within a run.
META_ROWS = "SELECT count(*) FROM {table} WHERE key NOT LIKE 'trends/%'"
POSTGRES_FIGURES = """
WITH tables AS (SELECT s.*, reltoastrelid AS toast FROM pg_stat_user_tables s JOIN pg_class c ON c.oid = relid)
SELECT 'bytes: database', pg_database_size(current_database())
UNION ALL SELECT 'log: WAL', sum(size) FROM pg_ls_waldir()
UNION ALL SELECT 'bytes: table ' || relname, pg_table_size(relid) FROM tables
UNION ALL SELECT 'bytes: index ' || indexrelname, pg_relation_size(indexrelid) FROM pg_stat_user_indexes
UNION ALL SELECT 'dead: ' || relname, n_dead_tup + pg_stat_get_dead_tuples(toast) FROM tables
UNION ALL SELECT 'rows: ' || relname, (xpath('//count/text()', query_to_xml('SELECT count(*) FROM ' || relid::regclass, false, true, '')))[1]::text::int
    FROM tables
UNION ALL SELECT 'handles: database connections', count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'
"""


def cpu_seconds(pid: int) -> float:
    """Of a process, and of its children that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def bytes_in(folder: Path) -> int:
    total = 0
    for file in folder.rglob("*"):
        with suppress(FileNotFoundError):
            total += file.stat().st_size if file.is_file() else 0
    return total


class SqliteStore:
    def __init__(self, folder: Path) -> None:
        self._file = folder / "steadfast.db"
        self.flags = [f"--db-filename={self._file}"]

    def figures(self) -> Figures:
        figures: Figures = {"bytes: database": self._file.stat().st_size}
        for name, suffix in {"WAL": "-wal", "redo log": "-redo"}.items():
            with suppress(FileNotFoundError):
                figures[f"log: {name}"] = Path(f"{self._file}{suffix}").stat().st_size
        with closing(sqlite3.connect(f"file:{self._file}?mode=ro", uri=True)) as database:
            sizes = "SELECT type, name, pgsize FROM dbstat('main', true) JOIN sqlite_schema USING (name)"
            for kind, name, size in database.execute(sizes).fetchall():
                figures[f"bytes: {kind} {name}"] = size
                if kind == "table":
                    figures[f"rows: {name}"] = database.execute(f"SELECT count(*) FROM {name}").fetchone()[0]
            figures["rows: meta"] = database.execute(META_ROWS.format(table="meta")).fetchone()[0]
        return figures

    def cpu_seconds(self) -> float:
        return 0

    def stop(self) -> None:
        pass


class PostgresStore:
    def __init__(self, _folder: Path) -> None:
        self._server = Postgres(fsync=True, settings=SETTINGS)
        self.flags = [f"--store={self._server.url()}", f"--cluster-port={free_port()}"]

    def figures(self) -> Figures:
        lines = (line.split("|") for line in self._server.sql(POSTGRES_FIGURES).splitlines())
        meta_rows = int(self._server.sql(META_ROWS.format(table="steadfast.meta")))
        return {name: int(value) for name, value in lines} | {"rows: meta": meta_rows}

    def cpu_seconds(self) -> float:
        parent = int(Path(self._server.data, "postmaster.pid").read_text().split()[0])
        total = cpu_seconds(parent)
        for child in Path(f"/proc/{parent}/task/{parent}/children").read_text().split():
            with suppress(FileNotFoundError, ProcessLookupError):
                total += cpu_seconds(int(child))
        return total

    def stop(self) -> None:
        self._server.stop()


STORES: dict[str, type[SqliteStore] | type[PostgresStore]] = {"sqlite": SqliteStore, "postgres": PostgresStore}
