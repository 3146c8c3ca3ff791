"""Fills the tables of a stopped server with copies of one closed run, and decides when these expire.

A copy has the records of its original, so it can be listed and can expire, but no client can read it. Its run id begins with its
number, so the copies are in the order of their times, as real runs are.
"""

import sqlite3
import time
from abc import ABC, abstractmethod
from contextlib import closing
from pathlib import Path

import servers

SECOND = 10**9
# That of the namespace `default`.
RETENTION = 24 * 3600 * SECOND
# The columns of `executions` that a copy takes from its original.
SAME = (
    "namespace, kind, current, status, workflow_type, task_queue, history_length, history_size, "
    "state_transition_count, memo, search_attributes"
)
OWN = "run_id, workflow_id, slot, start_time, execution_time, close_time, wake_at"
ORIGINAL = "SELECT * FROM executions WHERE status = 2 ORDER BY history_length DESC LIMIT 1"


class Copies(ABC):
    """The copies closed one microsecond apart, half a retention ago."""

    def __init__(self) -> None:
        self.first_close = time.time_ns() - RETENTION // 2
        self.expiring = 0

    @abstractmethod
    def execute(self, statements: str) -> None: ...

    @abstractmethod
    def fill(self, count: int) -> None: ...

    def times(self) -> str:
        """The values of the last four columns of OWN for copy `n`."""
        close = f"{self.first_close} + n * 1000"
        return f"{close} - 1, {close} - 1, {close}, {close} + {RETENTION}"

    def let_expire(self, count: int, per_second: float) -> None:
        """The oldest copies expire at this rate, beginning when the server has started."""
        first = self.first_close + self.expiring * 1000
        self.expiring += count
        wake = f"{time.time_ns() + 2 * SECOND} + (close_time - {first}) * {int(SECOND / 1000 / per_second)}"
        self.execute(
            f"UPDATE executions SET wake_at = {wake}, close_time = {wake} - {RETENTION} "
            f"WHERE wake_at >= {first + RETENTION} AND wake_at < {first + RETENTION + count * 1000}"
        )


class SqliteCopies(Copies):
    def __init__(self, file: Path) -> None:
        super().__init__()
        self.file = file

    def execute(self, statements: str) -> None:
        with closing(sqlite3.connect(self.file)) as database:
            database.create_function("run_id_of", 1, lambda number: number.to_bytes(8, "big") * 2)
            database.executescript(f"PRAGMA cache_size = -1000000; BEGIN; {statements}; COMMIT")

    def fill(self, count: int) -> None:
        # Numbers grow with time, too, so those of the copies are negative.
        self.execute(f"""
            CREATE TEMP TABLE original AS {ORIGINAL};
            CREATE TEMP TABLE copies AS WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {count})
                SELECT n, n - {count + 1} AS copy FROM c;
            INSERT INTO executions (number, {SAME}, {OWN})
                SELECT copy, {SAME}, run_id_of(n), lower(hex(randomblob(18))), abs(random() % 16384), {self.times()}
                FROM copies, original;
            INSERT INTO journal (execution, seq, bytes) SELECT copy, seq, bytes
                FROM copies CROSS JOIN journal WHERE execution = (SELECT number FROM original);
            INSERT INTO attributes SELECT copy, attribute, value, run_id_of(n)
                FROM copies CROSS JOIN attributes WHERE execution = (SELECT number FROM original);
            UPDATE counts SET count = count + {count} WHERE task_queue = (SELECT task_queue FROM original) AND status = 2
        """)


class PostgresCopies(Copies):
    def __init__(self, url: str) -> None:
        super().__init__()
        self.url = f"{url}?options=-csearch_path%3Dsteadfast"

    def execute(self, statements: str) -> None:
        servers.sql(self.url, statements)

    def fill(self, count: int) -> None:
        self.execute(f"""
            CREATE TEMP TABLE original AS {ORIGINAL};
            CREATE TEMP TABLE copies AS SELECT n, encode(int8send(n) || int8send(n), 'hex')::uuid AS copy
                FROM generate_series(1::bigint, {count}) AS n;
            INSERT INTO executions ({SAME}, {OWN})
                SELECT {SAME}, copy, gen_random_uuid(), floor(random() * 16384), {self.times()} FROM copies, original;
            INSERT INTO journal SELECT copy, seq, bytes
                FROM copies, journal WHERE run_id = (SELECT run_id FROM original) ORDER BY n, seq;
            INSERT INTO attributes SELECT copy, attribute, value
                FROM copies, attributes WHERE run_id = (SELECT run_id FROM original) ORDER BY n;
            UPDATE counts SET count = count + {count} WHERE task_queue = (SELECT task_queue FROM original) AND status = 2
        """)
        self.execute("VACUUM ANALYZE")
        self.execute("CHECKPOINT")
