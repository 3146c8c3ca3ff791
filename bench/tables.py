"""Medians of several runs, and tables of them in Markdown."""

from dataclasses import dataclass
from statistics import median


@dataclass(frozen=True)
class Metric:
    title: str
    path: tuple[str, ...]
    digits: int
    # The ratio says how many times better ours is, so it must know whether more is better.
    more_is_better: bool = False
    scale: float = 1.0


METRICS = [
    Metric("Throughput, per second", ("per_second",), 1, more_is_better=True),
    Metric("Latency p50, ms", ("latency", "p50_ms"), 1),
    Metric("Latency p99, ms", ("latency", "p99_ms"), 1),
    Metric("Server CPU, ms for each", ("server", "cpu_ms_each"), 2),
    Metric("Memory (peak of the process), MiB", ("server", "peak_mib"), 0),
    Metric("Written to disk, KiB for each", ("server", "disk_bytes_each"), 1, scale=1 / 1024),
]

SIDES = ["reference", "ours", "floor"]

# (side, row) -> the phases of all runs, as the load generator reports them.
Results = dict[tuple[str, str], list[dict]]


def value(phase: dict, path: tuple[str, ...]) -> float | None:
    """The number at a path, or None if the phase has none."""
    here = phase
    for key in path:
        here = here.get(key) if isinstance(here, dict) else None
    return here


def middle(phases: list[dict], metric: Metric) -> float | None:
    """The median over all runs that have the number."""
    # An idle server has no meaningful rate.
    numbers = [
        value(phase, metric.path)
        for phase in phases
        if not (phase["unit"] == "second" and metric.path == ("per_second",))
    ]
    numbers = [number for number in numbers if number is not None]
    return median(numbers) * metric.scale if numbers else None


def ratio(ours: float | None, reference: float | None, more_is_better: bool) -> str:
    """How many times better ours is."""
    better, worse = (ours, reference) if more_is_better else (reference, ours)
    if better is None or worse is None:
        return ""
    if worse == 0:
        return "" if better == 0 else "∞"
    return f"{better / worse:.2f}×"


def table(results: Results, rows: list[str], metric: Metric, peer: str = "reference") -> str:
    """A table of one metric for all rows; empty if no side has this metric."""
    lines = []
    sides = [peer, "ours", "floor"]
    for row in rows:
        middles = {side: middle(results.get((side, row), []), metric) for side in sides}
        if all(number is None for number in middles.values()):
            continue
        cells = ["–" if n is None else f"{n:,.{metric.digits}f}" for n in middles.values()]
        better = ratio(middles["ours"], middles[peer], metric.more_is_better)
        lines.append(f"| {row} | {cells[0]} | {cells[1]} | {better} | {cells[2]} |")
    if not lines:
        return ""
    head = [f"| load | {peer} | ours | ours is better by | floor |", "|---|--:|--:|--:|--:|"]
    return "\n".join([f"### {metric.title}", "", *head, *lines, ""])


def report(results: Results, rows: list[str], peer: str = "reference") -> str:
    return "\n".join(filter(None, (table(results, rows, metric, peer) for metric in METRICS)))


def ratios(results: Results, pairs: list[tuple[str, str]]) -> str:
    """For each pair of rows, our figures in the first as multiples of those in the second. Empty without pairs."""
    lines = []
    for row, base in pairs:
        middles = [[middle(results.get(("ours", name), []), metric) for name in (row, base)] for metric in METRICS]
        cells = [ratio(*pair, more_is_better=True) for pair in middles]
        lines.append(f"| {row} | {base} | {' | '.join(cells)} |")
    if not lines:
        return ""
    titles = " | ".join(metric.title.split(",")[0] for metric in METRICS)
    head = [f"| load | divided by | {titles} |", "|---|---|" + "--:|" * len(METRICS)]
    return "\n".join(["### Ratios of ours", "", *head, *lines, ""])
