"""Tests of scripts/pace.py, which TestPostgresDecisions runs."""

import unittest

from scripts.pace import SAMPLES, Pace


def verdicts(pace, lags, other_lag=0, name="a"):
    """Returns the verdict after each sample. The primary advances by 1 with each, and the standbys lag behind it."""
    return [pace.slow_standby(i, {"a": i - lag, "b": i - other_lag}, name) for i, lag in enumerate(lags)]


class Paces(unittest.TestCase):
    def test_a_standby_may_lag_by_one_sample(self):
        self.assertFalse(any(verdicts(Pace(), [1] * 50)))

    def test_a_short_stall_is_forgotten(self):
        self.assertFalse(any(verdicts(Pace(), ([2, 3, 4] + [0] * SAMPLES) * 3)))

    def test_stalls_add_up(self):
        self.assertEqual(verdicts(Pace(), [0, 2, 3, 0, 2, 3])[-2:], [None, "a"])

    def test_the_other_one_must_keep_up(self):
        self.assertFalse(any(verdicts(Pace(), [9] * 50, other_lag=2)))

    def test_a_change_or_the_loss_of_the_other_one_ends_it(self):
        for standbys, name in ({"a": 0, "b": 9}, "b"), ({"a": 0}, "a"), ({}, None):
            pace = Pace()
            self.assertEqual(verdicts(pace, [5] * 9)[-1], "a")
            self.assertIsNone(pace.slow_standby(9, standbys, name))
