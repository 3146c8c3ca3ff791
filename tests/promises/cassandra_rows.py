"""Copies all rows of a keyspace, with their timestamps, out of Cassandra and into it."""

from cassandra_cql import Row, execute

_CELL_TABLES = ("heads", "log", "pages", "notes")


def select_rows(url: str) -> dict[str, list[Row]]:
    cells = "part, key, value, writetime(value) AS time"
    rows = {table: _execute(url, f"SELECT {cells} FROM {_keyspace(url)}.{table}") for table in _CELL_TABLES}
    return {**rows, "state": _execute(url, f"SELECT one, version, value FROM {_keyspace(url)}.state")}


def insert_rows(url: str, rows: dict[str, list[Row]]) -> None:
    """The keyspace must have its tables."""
    for table in _CELL_TABLES:
        for row in rows[table]:
            values = f"VALUES ({row['part']}, {row['key']}, {row['value']}) USING TIMESTAMP {row['time']}"
            _execute(url, f"INSERT INTO {_keyspace(url)}.{table} (part, key, value) {values}")
    for row in rows["state"]:
        _execute(url, f"INSERT INTO {_keyspace(url)}.state (one, version, value) VALUES ({row['one']}, {row['version']}, {row['value']})")


def _keyspace(url: str) -> str:
    return url.rpartition("/")[2]


def _execute(url: str, statement: str) -> list[Row]:
    host, _, port = url.split("/")[2].split(",")[0].partition(":")
    return execute((host, int(port)), statement)
