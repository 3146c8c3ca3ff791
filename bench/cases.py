"""The loads. A case is one run of the load generator against a new server."""

from dataclasses import dataclass


# These loads have no floor: they start no workflows, or they mostly wait.
WITHOUT_FLOOR = ("timer", "query", "jobs")


@dataclass(frozen=True)
class Case:
    name: str
    arguments: tuple[str, ...]
    # The scenario whose floor is compared with this case.
    floor_of: str | None = None
    concurrency: int = 10
    # Whether it closes runs at an even rate for as long as it is told to, so that it has a steady state.
    is_even: bool = False


def _closed(scenario: str, concurrency: int, seconds: float) -> Case:
    """A closed loop that runs for a fixed time."""
    return Case(
        name=f"{scenario} x{concurrency}",
        arguments=("--scenario", scenario, "--warmup", "2", "--seconds", str(seconds)),
        floor_of=None if scenario in WITHOUT_FLOOR else scenario,
        concurrency=concurrency,
        is_even=scenario != "query",
    )


def _eager(scenario: str, concurrency: int, seconds: float) -> Case:
    """A closed loop with eager starts and activities. It has no floor."""
    arguments = (*_closed(scenario, concurrency, seconds).arguments, "--eager")
    return Case(f"{scenario} eager x{concurrency}", arguments, concurrency=concurrency, is_even=True)


def _counted(scenario: str, concurrency: int, workflows: int, *more: str) -> Case:
    """A load with a fixed number of workflows."""
    arguments = ("--scenario", scenario, "--workflows", str(workflows), *more)
    return Case(name=f"{scenario} {workflows}", arguments=arguments, concurrency=concurrency)


def quick() -> list[Case]:
    return [
        # With a concurrency of 100, one workflow may take seconds.
        *(_closed(s, c, 10 if c == 100 else 4) for s in ("zero", "one") for c in (1, 10, 100)),
        *(_closed(s, 10, 4) for s in ("sequential", "parallel", "signals", "updates", "timer")),
        *(_closed(s, 10, 4) for s in ("query", "jobs")),
        _schedules(20, 5),
        _counted("backlog", 10, 500),
        _counted("open", 50, 1_000, "--size", "200"),
        _counted("wide", 1, 100),
        _idle(5),
    ]


def full() -> list[Case]:
    scenarios = ("zero", "one", "sequential", "parallel", "signals", "updates", "timer")
    scenarios += ("query", "jobs")
    return [
        *(_closed(scenario, c, 15) for scenario in scenarios for c in (1, 10, 100)),
        *(_eager("one", c, 15) for c in (1, 10, 100)),
        _counted("backlog", 100, 10_000, "--result-timeout", "300"),
        _counted("open", 100, 20_000, "--size", "2000", "--result-timeout", "300"),
        _counted("wide", 1, 1_000),
        _schedules(200, 15),
        _idle(30),
    ]


def _schedules(count: int, seconds: float) -> Case:
    """Schedules that have an action each second."""
    arguments = ("--scenario", "schedules", "--size", str(count), "--seconds", str(seconds))
    return Case(name=f"schedules {count}", arguments=arguments)


def _idle(seconds: float) -> Case:
    """An idle server. The warm-up gives it time to finish the work of its start."""
    arguments = ("--scenario", "idle", "--warmup", "5", "--seconds", str(seconds))
    return Case(name="idle", arguments=arguments)
