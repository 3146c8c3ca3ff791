"""Orders workflows, jobs and functions at a fixed rate, and keeps a ledger of them.

Each kind has a client process. It reads the number of each order from its input. It prints `ran NUMBER EXECUTION ATTEMPT` when the
user's code runs, and `done NUMBER` when the server has recorded its result.
"""

import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).parent
# Of each kind, in a second.
RATE = 10
# No more is ordered while so many orders of a kind are open. A backlog would measure the clients.
OPEN_MAX = 100
# Work that has not ended so many seconds after it was ordered counts as lost.
PATIENCE = 60


@dataclass
class Order:
    ordered: float
    runs: list[tuple[str, str]] = field(default_factory=list)
    ends: list[float] = field(default_factory=list)


class Ledger:
    """The orders of one kind, and their client."""

    def __init__(self, name: str, command: list[str], folder: Path) -> None:
        self.name = name
        self.orders: list[Order] = []
        self._log = folder / f"{name}.log"
        with self._log.open("w") as log:
            self._child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=1, text=True)
        threading.Thread(target=self._listen, daemon=True).start()

    def order(self) -> None:
        if sum(not order.ends for order in self.orders) >= OPEN_MAX:
            return
        self.orders.append(Order(time.monotonic()))
        if self._child.poll() is None:
            print(len(self.orders) - 1, file=self._child.stdin)

    def _listen(self) -> None:
        for line in self._child.stdout or []:
            match line.split():
                case ["ran", number, execution, attempt]:
                    self.orders[int(number)].runs.append((execution, attempt))
                case ["done", number]:
                    self.orders[int(number)].ends.append(time.monotonic())

    def await_orders(self, before: float) -> None:
        """Waits until the orders before this time have ended. If one is lost, the program ends."""
        for number, order in enumerate(list(self.orders)):
            while order.ordered < before and not order.ends:
                if self._child.poll() is not None or time.monotonic() > order.ordered + PATIENCE:
                    sys.exit(f"{self.name}: order {number} has not ended. The client's log has:\n{self._log.read_text()[-2000:]}")
                time.sleep(0.02)

    def pauses(self, first: float, last: float, not_before: float = 0) -> list[float]:
        """How long each order between two times has taken. The time until `not_before` does not count."""
        within = (order for order in self.orders if first <= order.ordered < last and order.ends)
        return [max(0, order.ends[0] - max(order.ordered, not_before)) for order in within]

    def lost(self) -> int:
        return sum(not (order.runs and order.ends) for order in self.orders)

    def doubled(self) -> int:
        """The orders with two executions, with an attempt that has run twice, or with two results."""

        def is_doubled(order: Order) -> bool:
            # The app reports the end of a function before the server has recorded it.
            has_two_ends = len(order.ends) > 1 and self.name != "functions"
            return len(dict(order.runs)) > 1 or len(set(order.runs)) < len(order.runs) or has_two_ends

        return sum(map(is_doubled, self.orders))

    def repeated(self) -> int:
        """The orders whose code has run in more than one attempt, as the guarantees allow."""
        return sum(len(set(order.runs)) > 1 for order in self.orders)

    def stop(self) -> None:
        self._child.kill()
        self._child.wait()


class Load:
    def __init__(self, address: str, http_address: str, folder: Path) -> None:
        self.ledgers = [
            Ledger("workflows", [sys.executable, str(HERE / "workflows.py"), address], folder),
            Ledger("jobs", ["node", str(HERE / "jobs.js"), http_address], folder),
            Ledger("functions", [sys.executable, str(HERE / "functions.py"), http_address], folder),
        ]
        self._is_on = False
        threading.Thread(target=self._order, daemon=True).start()

    def start(self) -> None:
        """Waits until each client works, and then begins to order."""
        for ledger in self.ledgers:
            ledger.order()
        self.await_orders(time.monotonic())
        self._is_on = True

    def _order(self) -> None:
        while True:
            time.sleep(-time.monotonic() % (1 / RATE))
            for ledger in self.ledgers if self._is_on else []:
                ledger.order()

    def await_orders(self, before: float) -> None:
        for ledger in self.ledgers:
            ledger.await_orders(before)

    @contextmanager
    def paused(self) -> Iterator[None]:
        self._is_on = False
        self.await_orders(float("inf"))
        yield
        self._is_on = True

    def report(self) -> bool:
        """Lets all orders end, and prints the ledgers. Returns whether nothing is lost or doubled."""
        self._is_on = False
        time.sleep(2 / RATE)
        self.await_orders(float("inf"))
        print("\n| work | orders | lost | doubled | code ran again |\n|---|--:|--:|--:|--:|")
        for it in self.ledgers:
            print(f"| {it.name} | {len(it.orders):,} | {it.lost()} | {it.doubled()} | {it.repeated()} |")
        return not any(it.lost() or it.doubled() for it in self.ledgers)

    def stop(self) -> None:
        self._is_on = False
        for ledger in self.ledgers:
            ledger.stop()
