"""Tests of the rule by which a figure has levelled off."""

import random
import unittest

from judge import problems

MINUTES = range(150)
MB = 1 << 20


def problems_of(figure: str, values: list[float]) -> list[str]:
    return problems([{"store": "sqlite", "figures": {figure: value}} for value in values])


class Judge(unittest.TestCase):
    def test_a_leak_is_named_with_its_levels(self) -> None:
        found = problems_of("rows: counts", [1000 + 2 * minute for minute in MINUTES])
        self.assertEqual(found, ["sqlite: rows: counts still grows: 1,150, 1,210, 1,270"])

    def test_a_leak_is_found_under_a_sawtooth_and_if_it_begins_late(self) -> None:
        self.assertTrue(problems_of("memory: server", [(40 + minute / 8 + minute % 7) * MB for minute in MINUTES]))
        self.assertTrue(problems_of("bytes: database", [max(20, minute - 100) * MB for minute in MINUTES]))

    def test_growth_that_has_stopped_is_level(self) -> None:
        self.assertEqual(problems_of("bytes: database", [min(minute, 100) * MB for minute in MINUTES]), [])

    def test_what_piles_up_during_the_first_hour_does_not_count_as_growth(self) -> None:
        def memory(mb_each_hour: float) -> list[float]:
            return [(28 + min(minute, 60) / 5 + mb_each_hour * minute / 60) * MB for minute in MINUTES]

        self.assertEqual(problems_of("memory: server", memory(3)), [])
        self.assertTrue(problems_of("memory: server", memory(6)))

    def test_only_the_table_of_nodes_may_grow_until_its_first_vacuum(self) -> None:
        until_a_vacuum = [minute // 2 * 8192.0 for minute in MINUTES]
        self.assertEqual(problems_of("bytes: table nodes", until_a_vacuum), [])
        self.assertTrue(problems_of("bytes: table meta", until_a_vacuum))
        self.assertTrue(problems_of("bytes: table nodes", [3 * size for size in until_a_vacuum]))

    def test_a_sawtooth_and_a_burst_at_the_end_are_level(self) -> None:
        self.assertEqual(problems_of("dead: journal", [minute % 11 * 5000 for minute in MINUTES]), [])
        self.assertEqual(problems_of("rows: journal", [5000 if minute < 140 else 9000 for minute in MINUTES]), [])

    def test_a_machine_that_gets_busier_is_no_fault_of_the_server(self) -> None:
        chance = random.Random(1)
        ever_more_often = [20 + (900 if chance.random() < minute / 200 else 0) for minute in MINUTES]
        self.assertEqual(problems_of("p99: jobs", [*ever_more_often]), [])
        self.assertEqual(problems_of("p99: jobs", [20 if minute < 115 else 400 for minute in MINUTES]), [])

    def test_a_latency_may_follow_the_load_of_the_machine_but_a_size_may_not(self) -> None:
        loads = [1 + minute / 20 for minute in MINUTES]
        samples = [{"store": "sqlite", "load": it, "figures": {"p99: jobs": 50 * it, "rows: journal": 1000 * it}} for it in loads]
        self.assertEqual([problem.split(" still")[0] for problem in problems(samples)], ["sqlite: rows: journal"])

    def test_a_latency_that_creeps_up_is_found_in_noise(self) -> None:
        chance = random.Random(1)
        self.assertTrue(problems_of("p99: jobs", [20 + 2 * minute + chance.choice([0, 900]) for minute in MINUTES]))

    def test_a_fault_or_too_few_samples_fail(self) -> None:
        found = problems([{"store": "postgres", "fault": "an order is lost"}])
        self.assertEqual(found, ["postgres: an order is lost", "postgres: a verdict needs 15 samples"])
        self.assertTrue(problems([]))
