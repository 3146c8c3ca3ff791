"""A port on loopback through which a program in another language harms a ring.

A connection takes one line. When the work is done, it answers `ok`, `ok RESULT` or `error REASON` in one line, and closes.

    kill N, freeze N
    restart N ..., thaw N, heal N   wait until the replica is up
    cut N [replicas|clients]        from both by default
    add, replace N                  the result is the number of the new replica
    cpu                             the result is the milliseconds that all replicas have used
    nodetool N ARGUMENT ...         the result is its output
    cql STATEMENT                   the result is a JSON array of rows
"""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from socketserver import StreamRequestHandler, ThreadingTCPServer

from cassandra_ring import Ring


@contextmanager
def control_port(ring: Ring) -> Iterator[str]:
    """Yields its address."""

    class Handler(StreamRequestHandler):
        def handle(self) -> None:
            try:
                result = _obey(ring, self.rfile.readline().decode().strip())
                answer = "ok" if result is None else f"ok {result}"
            except (OSError, ValueError) as error:
                answer = f"error {error}"
            self.wfile.write(" ".join(answer.strip().splitlines()).encode() + b"\n")

    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def _obey(ring: Ring, line: str) -> str | int | None:
    match line.split():
        case ["kill" | "freeze" | "thaw" | "cut" | "heal" | "replace" as verb, number]:
            return getattr(ring, verb)(_member(ring, number))
        case ["restart", *numbers] if numbers:
            ring.restart(*(_member(ring, number) for number in numbers))
        case ["cut", number, "replicas" | "clients" as side]:
            ring.cut(_member(ring, number), replicas=side == "replicas", clients=side == "clients")
        case ["add"]:
            return ring.add()
        case ["cpu"]:
            return round(ring.cpu_seconds() * 1000)
        case ["nodetool", number, *arguments]:
            return ring.nodetool(_member(ring, number), *arguments)
        case ["cql", _, _, *_]:
            return json.dumps(ring.cql(line.removeprefix("cql")))
        case _:
            raise ValueError(f'"{line}" is no command: see tests/shared/cassandra_control.py')
    return None


def _member(ring: Ring, word: str) -> int:
    if not word.isdecimal() or int(word) not in ring.replicas:
        raise ValueError(f'there is no replica "{word}"')
    return int(word)
