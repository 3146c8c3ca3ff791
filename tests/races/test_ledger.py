"""The ledger finds each kind of violation, and allows what a correct server may do."""

import pytest
from ledger import Ledger, Reason


@pytest.fixture
def ledger():
    """`taken` is acknowledged, and `open` has no answer yet."""
    ledger = Ledger()
    ledger.send("taken")
    ledger.acknowledge("taken")
    ledger.send("open")
    return ledger


@pytest.mark.parametrize(
    ("seen", "violations"),
    [
        (["taken"], []),
        (["open", "taken"], []),
        (["open"], ["taken was acknowledged, and is lost"]),
        (["taken", "taken"], ["taken was seen 2 times"]),
        (["taken", "open", "open"], ["open was seen 2 times"]),
        (["taken", "other"], ["other was seen, but never sent"]),
    ],
)
def test_what_is_seen(ledger, seen, violations):
    assert ledger.violations(seen) == violations


def test_a_rejected_message_must_have_no_effect(ledger):
    ledger.reject("open")
    assert ledger.violations(["taken"]) == []
    assert ledger.violations(["taken", "open"]) == ["open was seen, but rejected"]


def test_a_query_must_show_what_was_acknowledged_before_it_began(ledger):
    early = ledger.begin_query("early")
    ledger.acknowledge("open")
    late = ledger.begin_query("late")
    early(["taken"])
    late(["taken"])
    assert ledger.violations(["taken", "open"]) == ["late does not show open"]


def test_only_a_true_reason_may_refuse():
    ledger = Ledger(true_reasons=[Reason.PAUSED])
    for reason in Reason:
        ledger.refuse(reason.name, reason, reason.value)
    assert ledger.violations([]) == ["NOT_FOUND was refused: no run is open", "OTHER was refused: none of these"]


def test_a_check_fails_for_a_violation(ledger):
    ledger.check(["taken"])
    with pytest.raises(AssertionError, match="taken was acknowledged, and is lost"):
        ledger.check([])


def test_a_check_fails_if_the_server_has_taken_nothing():
    with pytest.raises(AssertionError, match="nothing was acknowledged"):
        Ledger().check([])


def test_a_message_must_be_unique(ledger):
    with pytest.raises(AssertionError, match="not unique"):
        ledger.send("taken")
