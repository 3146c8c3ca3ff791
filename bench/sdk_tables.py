"""The figures of `--peers` and `--worker-settings`, their medians, and the ratios to the peers."""

from statistics import median

from sdk_plan import PEERS, Load

RATE, P50 = "per s", "p50 ms"
# The title of each figure, and its digits.
COLUMNS = {RATE: 0, P50: 1, "p99 ms": 1, "server CPU ms": 2, "client CPU ms": 2, "calls": 1}
OURS, RESTATE, DBOS = (PEERS[name].title for name in ("small", "restate", "dbos"))

Figures = dict[str, float]
# The runs of each load and title of a row.
Results = dict[tuple[Load, str], list[Figures]]


def figures(latencies_ms: list[float], seconds: float, totals: Figures) -> Figures:
    """The figures of one run. `totals` has what all of its workflows have cost together."""
    ordered, count = sorted(latencies_ms), len(latencies_ms)
    each = {title: total / count for title, total in totals.items()}
    return {RATE: count / seconds, P50: ordered[count // 2], "p99 ms": ordered[count * 99 // 100], **each}


def middle(runs: list[Figures], column: str) -> float:
    return median(run[column] for run in runs)


def table(results: Results) -> str:
    """The medians, and the rates of the slowest and the fastest run."""
    columns = list(next(iter(results.values()))[0])
    lines = []
    for (load, title), runs in results.items():
        rates = [run[RATE] for run in runs]
        cells = [f"{middle(runs, column):,.{COLUMNS[column]}f}" for column in columns]
        lines.append([str(load), title, *cells, f"{min(rates):,.0f} to {max(rates):,.0f}"])
    return markdown(["load", "row"], [*columns, "runs, per s"], lines)


def ratios(results: Results) -> str:
    """The small SDK's medians, divided by those of the peers. The better peer is known only if both have run."""
    lines = []
    for load in [load for load, title in results if title == OURS]:
        peers = [results.get((load, title)) for title in (RESTATE, DBOS)]
        if not any(peers):
            continue
        cells = [str(load)]
        for column, worse in [(RATE, min), (P50, max)]:
            each = [middle(results[load, OURS], column) / middle(runs, column) for runs in peers if runs]
            texts = iter(f"{ratio:.2f}×" for ratio in each)
            cells += [next(texts) if runs else "–" for runs in peers]
            # We look worst beside the better peer.
            cells.append(f"{worse(each):.2f}×" if all(peers) else "–")
        lines.append(cells)
    titles = [f"{figure} ÷ {peer}" for figure in ("rate", "p50") for peer in ("Restate", "DBOS", "the better")]
    return markdown(["small SDK"], titles, lines) if lines else ""


def markdown(texts: list[str], numbers: list[str], lines: list[list[str]]) -> str:
    head, *body = (f"| {' | '.join(cells)} |" for cells in [texts + numbers, *lines])
    return "\n".join([head, "|" + "---|" * len(texts) + "--:|" * len(numbers), *body])
