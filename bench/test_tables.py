"""Tests of the medians and tables."""

import unittest

from tables import METRICS, Metric, middle, ratio, ratios, report, table


def phase(rate: float, p50: float | None = None, unit: str = "workflow") -> dict:
    latency = None if p50 is None else {"p50_ms": p50}
    return {"unit": unit, "per_second": rate, "latency": latency, "server": None}


RATE, P50 = METRICS[0], METRICS[1]


class Tables(unittest.TestCase):
    def test_the_median_ignores_the_order_and_runs_without_the_number(self):
        self.assertEqual(middle([phase(9), phase(1), phase(5)], RATE), 5)
        self.assertEqual(middle([phase(1, 4.0), phase(1)], P50), 4.0)
        self.assertIsNone(middle([phase(1)], P50))

    def test_an_idle_server_has_no_rate(self):
        self.assertIsNone(middle([phase(1, unit="second")], RATE))

    def test_a_scale_is_applied(self):
        metric = Metric("KiB", ("per_second",), 1, scale=1 / 1024)
        self.assertEqual(middle([phase(2048)], metric), 2)

    def test_the_ratio_says_how_many_times_better_ours_is(self):
        self.assertEqual(ratio(30, 10, more_is_better=True), "3.00×")
        self.assertEqual(ratio(30, 10, more_is_better=False), "0.33×")
        self.assertEqual(ratio(None, 10, more_is_better=True), "")
        self.assertEqual(ratio(0, 10, more_is_better=False), "∞")

    def test_a_row_is_divided_by_its_base(self):
        results = {("ours", "steady"): [phase(30, 4.0)], ("ours", "new"): [phase(40, 2.0)]}
        self.assertIn("| steady | new | 0.75× | 2.00× |  |", ratios(results, [("steady", "new")]))
        self.assertEqual(ratios(results, []), "")

    def test_a_side_without_runs_has_a_dash(self):
        results = {("reference", "one"): [phase(12.34)]}
        self.assertIn("| one | 12.3 | – |  | – |", table(results, ["one"], RATE))

    def test_a_metric_without_values_has_no_table(self):
        text = report({("reference", "one"): [phase(1)]}, ["one"])
        self.assertIn("Throughput", text)
        self.assertNotIn("Latency", text)


if __name__ == "__main__":
    unittest.main()
