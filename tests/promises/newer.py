"""What a store has after a version of a higher level has written to it."""

import cold

HIGHER_NOTE = "level/99"
NEWER_VERSION = "9.8.7"
REFUSAL = f"Steadfast {NEWER_VERSION} has written data of level 99, but this is Steadfast"
ANY_PORTS = ("--port", "0", "--http-port", "0", "--headless")


def refusal_of_start(*store: str) -> str:
    return str(cold.run("dev", *ANY_PORTS, *store, code=1))
