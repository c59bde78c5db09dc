"""Tests of scripts/generation.py, which TestPostgresDecisions runs."""

import unittest

from scripts.generation import CREATE, FOLLOW, FOUND, RETURN, RUN, WAIT, decide, objection


def member(generation=None, has_data=True, timeline=1, led=0):
    is_blank = not generation and not has_data
    return {"generation": generation, "replaces": None, "has_data": has_data, "is_blank": is_blank,
            "timeline": timeline, "led": led}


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

    def test_no_choice_passes_over_a_member_that_has_all_commits(self):
        sync = {"leader": "member1", "sync_standby": "member2", "quorum": 0}
        standby = A | {"running": True, "primary": False}

        def against(chosen, lock, sync, members):
            return (objection(chosen, lock, sync, members) or [None])[0]

        self.assertEqual(against(3, None, {}, {1: standby | {"primary": True}, 3: standby}), 1)
        self.assertEqual(against(2, "member1", sync, {2: standby, 3: standby}), 1)  # it is cut off or frozen
        self.assertEqual(against(3, None, sync, {2: standby, 3: standby}), 2)  # during a failover
        self.assertIsNone(against(2, None, sync, {1: standby, 2: standby, 3: standby}))
        self.assertIsNone(against(3, None, sync, {2: standby | {"has_data": False}, 3: standby}))
        self.assertIsNone(against(3, None, sync, {3: standby}))
        self.assertIsNone(against(3, None, {}, {2: standby, 3: standby}))

    def test_a_choice_ends_once_the_database_has_continued(self):
        def action(replaces, **record):
            record = {"origin": 2, "status": "old", "leader": "member1"} | record
            return decide(2, LOADED | {"replaces": replaces}, record, [], True)[0]

        chosen = {"id": "a", "status": "old"}
        self.assertEqual(action(chosen, id="a"), FOUND)
        self.assertEqual(action(chosen, id="a", status="new"), FOLLOW)  # the primary has returned
        self.assertEqual(action(chosen, id="a", status="new", leader="member2"), FOUND)  # it was promoted itself
        self.assertEqual(action(chosen, id="b", origin=3), FOLLOW)  # another member was chosen
        self.assertEqual(action(chosen, id="b"), FOUND)  # it was interrupted after it had changed the record
        self.assertEqual(action({"id": None}, id="b", origin=3), FOLLOW)
        self.assertEqual(action({"id": "a"}, id="a", status="new"), FOUND)  # a restore replaces a running database
