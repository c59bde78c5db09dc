"""Tests of scripts/generation.py, which TestPostgresGenerations runs."""

import unittest

from scripts.generation import CREATE, FOLLOW, FOUND, RETURN, RUN, WAIT, decide


def member(generation=None, has_data=True, timeline=1, led=0):
    is_blank = not generation and not has_data
    return {"generation": generation, "has_data": has_data, "is_blank": is_blank, "timeline": timeline, "led": led}


BLANK, LOADED = member(has_data=False), member()
A, B = member("a"), member("b")


def actions(record, *members, is_known=True):
    """Returns what each member does. One that is None doesn't respond."""
    return [own and decide(i + 1, own, record, list(members[:i] + members[i + 1:]), is_known)[0]
            for i, own in enumerate(members)]


class Generations(unittest.TestCase):
    def test_a_database_is_only_created_if_all_are_blank(self):
        self.assertEqual(actions(None, BLANK, BLANK, BLANK), [CREATE, WAIT, WAIT])
        self.assertEqual(actions(None, BLANK, BLANK, None), [WAIT, WAIT, None])
        self.assertEqual(actions(None, BLANK, BLANK, A), [WAIT] * 3)
        self.assertEqual(actions(None, BLANK, BLANK, member("a", has_data=False)), [WAIT] * 3)
        self.assertEqual(actions({"id": "a", "origin": 1}, BLANK, BLANK, BLANK), [FOLLOW] * 3)

    def test_a_restore_wins(self):
        self.assertEqual(actions(None, LOADED, BLANK, BLANK), [FOUND, WAIT, WAIT])
        self.assertEqual(actions(None, LOADED, member("a", led=1), A), [FOUND, WAIT, WAIT])
        self.assertEqual(actions({"id": "a", "origin": 1}, LOADED, A, A), [FOUND, RUN, RUN])
        self.assertEqual(actions({"id": "b", "origin": 1}, B, A, A), [RUN, FOLLOW, FOLLOW])

    def test_only_the_origin_reverses_a_restore(self):
        self.assertEqual(actions({"id": "b", "origin": 1}, A, B, B), [RETURN, RUN, RUN])
        self.assertEqual(actions({"id": "b", "origin": 1}, A, B, B, is_known=False), [WAIT, RUN, RUN])
        self.assertEqual(actions({"id": "b", "origin": 2}, A, B, B), [FOLLOW, RUN, RUN])

    def test_after_the_loss_of_etcd_only_the_last_primary_continues(self):
        former, last, standby = member("a", timeline=2, led=2), member("a", timeline=3, led=3), member("a", timeline=3)
        self.assertEqual(actions(None, former, last, standby), [WAIT, FOUND, WAIT])
        self.assertEqual(actions(None, BLANK, last, standby), [WAIT, FOUND, WAIT])
        self.assertEqual(actions(None, former, BLANK, standby), [WAIT] * 3)
        self.assertEqual(actions(None, former, BLANK, BLANK), [WAIT] * 3)
        self.assertEqual(actions(None, former, None, former), [WAIT, None, WAIT])
        self.assertEqual(actions(None, B, last, standby), [WAIT] * 3)
