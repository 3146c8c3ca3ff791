"""Decides from the samples of a soak test whether each figure has levelled off.

A run has five equal parts. The first two are for warming up, because the sessions of job clients pile up for an hour before the first
one expires. Each other part has a *level*, which single samples do not move. A figure grows if the last level exceeds the first by more
than its allowance, and the growth has not stopped.
"""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

# So that each part has three.
SAMPLES_MIN = 15


@dataclass(frozen=True)
class Unit:
    # The allowance is this share of the first level, and `slack` more.
    share: float
    slack: float
    # Other programs on the machine make a timing worse, never better. So its level is that of the best samples.
    is_timing: bool = False


UNITS = {
    "rows": Unit(0.05, 50),
    "bytes": Unit(0.10, 128 << 10),
    # PostgreSQL's log grows by files of 16 MB.
    "log": Unit(0.10, 16 << 20),
    # Dead tuples rise and fall with each vacuum.
    "dead": Unit(0.50, 1000),
    "memory": Unit(0.10, 1 << 20),
    "handles": Unit(0.10, 8),
    # In per cent of a core.
    "cpu": Unit(0.30, 0.5, is_timing=True),
    # In milliseconds.
    "p99": Unit(0.50, 20, is_timing=True),
}
# The figures whose allowance is not that of their unit.
EXCEPTIONS = {
    # The row leaves one dead tuple on each page that it has filled, and autovacuum frees these pages only after 50 dead tuples.
    "bytes: table nodes": Unit(0.10, 512 << 10),
}


@dataclass(frozen=True)
class Verdict:
    store: str
    figure: str
    levels: tuple[float, ...]
    grows: bool


def levels_of(values: list[float], unit: Unit) -> tuple[float, ...]:
    size = len(values) // 5
    parts = (sorted(values[len(values) - back * size :][:size]) for back in (3, 2, 1))
    return tuple(part[size // 10 if unit.is_timing else size // 2] for part in parts)


def grows(levels: tuple[float, ...], unit: Unit) -> bool:
    first, middle, last = levels
    allowance = unit.share * first + unit.slack
    # A machine that has become busy makes one step. A timing must make two.
    least_step = min(last - middle, middle - first) if unit.is_timing else last - middle
    return last - first > allowance and least_step > allowance / 4


def verdicts(samples: Iterable[dict[str, Any]]) -> list[Verdict]:
    """One for each figure that has enough samples."""
    series: dict[tuple[str, str], list[tuple[float, float]]] = defaultdict(list)
    for sample in samples:
        for figure, value in sample.get("figures", {}).items():
            series[sample["store"], figure].append((value, max(1, sample.get("load", 1))))
    found = []
    for (store, figure), values in sorted(series.items()):
        if len(values) >= SAMPLES_MIN:
            unit = EXCEPTIONS.get(figure) or UNITS[figure.partition(":")[0]]
            levels = levels_of([value for value, _ in values], unit)
            # With four threads for each core, a latency may be four times as long.
            if_idle = levels_of([value / load for value, load in values], unit) if figure.startswith("p99") else levels
            found.append(Verdict(store, figure, levels, grows(levels, unit) and grows(if_idle, unit)))
    return found


def problems(samples: list[dict[str, Any]]) -> list[str]:
    """Why the test fails. Empty if it passes."""
    judged = verdicts(samples)
    faults = [f"{sample['store']}: {sample['fault']}" for sample in samples if "fault" in sample]
    growing = [f"{it.store}: {it.figure} still grows: {', '.join(f'{level:,}' for level in it.levels)}" for it in judged if it.grows]
    unjudged = {sample["store"] for sample in samples} - {it.store for it in judged} if samples else {"each store"}
    return faults + growing + [f"{store}: a verdict needs {SAMPLES_MIN} samples" for store in sorted(unjudged)]
