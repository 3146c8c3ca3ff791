"""A pytest plugin for tests that must act within a time window, which no busy machine can promise.

Such a test acts, checks its window, and only then judges what depends on it. The check raises `MissedWindow`, and the test
begins again with new fixtures. Nothing else repeats a test. May depend only on pytest and the standard library.
"""

import threading
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Self, TypeVar

import pytest
from _pytest.runner import runtestprotocol
from _pytest.terminal import TerminalReporter

# The value of the fixture `short` in each attempt.
SHORT = (1, 4, 8, 8, 8)
ATTEMPTS = len(SHORT)
# No busy machine explains a delay of more seconds than this. It is a hang, and fails the test.
STALL_MAX = 20
_PROBE_INTERVAL = 0.05

Result = TypeVar("Result")


class MissedWindow(Exception):
    """The test was too late to set up its case, so it has nothing to judge."""


def _check(what: str, took: float, seconds: float) -> None:
    message = f"{what} took {took:.2f} s, and the window is {seconds:g} s"
    if took > seconds + STALL_MAX:
        pytest.fail(f"a hang: {message}")
    if took >= seconds:
        raise MissedWindow(message)


class Window:
    """The seconds from now in which a test must have acted. As a block, it is checked at the end, unless the block fails."""

    def __init__(self, seconds: float, what: str = "the setup") -> None:
        self._seconds = seconds
        self._what = what
        self._began = time.monotonic()

    def check(self) -> None:
        _check(self._what, time.monotonic() - self._began, self._seconds)

    def seconds_left(self) -> float:
        return self._began + self._seconds - time.monotonic()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        if error_type is None:
            self.check()


@contextmanager
def no_stall(seconds: float, *probes: Callable[[], object]) -> Iterator[None]:
    """A block in which neither this process nor a probe may stand still for this long. A probe is a cheap call to another process.

    It is for windows that the server or a worker must meet. The duration of their work is no evidence of a busy machine.
    """
    has_ended = threading.Event()

    def longest_stall(probe: Callable[[], object], last: float) -> float:
        longest = 0.0
        while not has_ended.wait(_PROBE_INTERVAL):
            probe()
            now = time.monotonic()
            longest = max(longest, now - last)
            last = now
        return max(longest, time.monotonic() - last)

    probes = probes or (lambda: None,)
    with ThreadPoolExecutor(len(probes)) as threads:
        try:
            stalls = [threads.submit(longest_stall, probe, time.monotonic()) for probe in probes]
            yield
        finally:
            has_ended.set()
    _check("a stall", max(stall.result() for stall in stalls), seconds)


def _hides_a_failure(missed: MissedWindow) -> bool:
    """Whether it was raised during another error. Only the refusal of a late call may be named as its cause, with `from`."""
    error: BaseException = missed
    while earlier := error.__cause__ or error.__context__:
        is_failure = isinstance(earlier, AssertionError | TimeoutError) or not isinstance(earlier, Exception)
        is_declared = earlier is missed.__cause__ or isinstance(earlier, MissedWindow)
        if is_failure or not is_declared or error.__context__ not in (None, earlier):
            return True
        error = earlier
    return False


def _line(name: str, missed: MissedWindow) -> str:
    return f"REPEATED {name}: {' '.join(str(missed).split())}"


def in_its_window(name: str, play: Callable[[], Result]) -> Result:
    """Applies the same rule to a function, for programs without pytest."""
    for _ in range(ATTEMPTS - 1):
        try:
            return play()
        except MissedWindow as missed:
            if _hides_a_failure(missed):
                raise
            # One write keeps the line whole among those of other threads.
            print(_line(name, missed) + "\n", end="", flush=True)
    return play()


@dataclass
class _Attempt:
    number: int
    missed: MissedWindow | None = None


_ATTEMPT = pytest.StashKey[_Attempt]()


@pytest.fixture
def short(request: pytest.FixtureRequest) -> int:
    """The seconds of a timeout that the test waits for, and before which it must act. It grows after a missed window."""
    return SHORT[request.node.stash[_ATTEMPT].number - 1]


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Keeps a missed window from pytest. After any failure, pytest-timeout would stop its timer, and miss a later hang."""
    attempt = item.stash[_ATTEMPT]
    try:
        return (yield)
    except MissedWindow as missed:
        if attempt.number == ATTEMPTS or _hides_a_failure(missed):
            raise
        attempt.missed = missed
        return None


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for number in range(1, ATTEMPTS + 1):
        attempt = item.stash[_ATTEMPT] = _Attempt(number)
        reports = runtestprotocol(item, log=False, nextitem=nextitem)
        if not attempt.missed or any(report.failed for report in reports):
            break
        # Reports carry these properties, also from a worker of xdist.
        item.user_properties.append(("repeated", _line(item.nodeid, attempt.missed)))
    for report in reports:
        if attempt.missed and report.when == "call" and report.passed:
            report.outcome = "failed"
            report.longrepr = f"missed its window, and its teardown failed: {attempt.missed}"
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def pytest_terminal_summary(terminalreporter: TerminalReporter) -> None:
    reports = [report for group in terminalreporter.stats.values() for report in group]
    setups = [report for report in reports if isinstance(report, pytest.TestReport) and report.when == "setup"]
    for report in setups:
        for name, line in report.user_properties:
            if name == "repeated":
                terminalreporter.write_line(str(line))
