"""Tests of the strategies of @orch//rollout.star, on simulated clusters.

They also serve as a manual: each test runs testdata/rollout.star, with four tasks of
"web", with one strategy and its params, and shows the result.
"""

two_zones = [{"zone": "a"}, {"zone": "a"}, {"zone": "b"}, {"zone": "b"}]

def play(t, strategy, how = {}, nodes = two_zones, more = {}, **happens):
    params = dict(strategy = strategy, how = how)
    params.update(more)
    return t.simulate("testdata/rollout.star", params = params, nodes = nodes, **happens)

def replaced(s):
    """The batches, in order."""
    return [op.slots for op in s.ops("web") if op.kind == "replace"]

def did(s, kind):
    return [op.text for op in s.ops("web") if op.kind == kind]

def survives(t, strategy, how = {}, **happens):
    """The leader may die after any op, and the result is the same."""
    return play(t, strategy, how, kill_leader_at = "every", **happens)

def rolls_back(t, s):
    """The old version is back everywhere, and was always available."""
    t.eq(s.outcome("web"), "rolled_back")
    t.eq(s.release, "rolled_back")
    t.eq(s.running("web", "old"), 4)
    t.eq(s.running("web", "new"), 0)
    t.eq(s.max_unavailable("web"), 0)

def succeeds(t, s):
    t.eq(s.reason("web"), "")
    t.eq(s.outcome("web"), "succeeded")
    t.eq(s.running("web", "new"), 4)
    t.eq(s.running("web", "old"), 0)

# rolling: batch by batch.

def test_rolling_replaces_one_after_the_other(t):
    s = play(t, "rolling")
    succeeds(t, s)
    t.eq(replaced(s), [["web.1"], ["web.2"], ["web.3"], ["web.4"]])
    t.eq(s.duration, 40)  # each was watched for the monitor's 10s

def test_the_holder_of_a_single_role_comes_last(t):
    for strategy, how, want in [
        ("rolling", {}, [["web.2"], ["web.3"], ["web.4"], ["web.1"]]),
        ("rolling", {"parallelism": 2}, [["web.2"], ["web.3", "web.4"], ["web.1"]]),
        ("canary", {}, [["web.2"], ["web.3"], ["web.1"]]),
        ("one_zone_at_a_time", {}, [["web.3"], ["web.2", "web.4"], ["web.1"]]),
    ]:
        s = survives(t, strategy, how, more = {"roles": True})
        succeeds(t, s)
        t.eq(replaced(s), want)

def test_rolling_starts_the_new_task_first(t):
    s = play(t, "rolling")
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (0, 1))

def test_rolling_can_stop_the_old_task_first(t):
    s = play(t, "rolling", {"order": "stop-first"}, start = {"web": "5s"})
    succeeds(t, s)
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (1, 0))

def test_rolling_in_batches_with_a_pause_between_them(t):
    s = play(t, "rolling", {"parallelism": "50%", "delay": "1m", "monitor": "5s"})
    succeeds(t, s)
    t.eq(replaced(s), [["web.1", "web.2"], ["web.3", "web.4"]])
    t.eq(did(s, "pause"), ["pause 1m0s"])
    t.eq(s.duration, 5 + 60 + 5)

def test_rolling_goes_back_at_the_first_failure(t):
    s = play(t, "rolling", crash = ["web@new"])
    rolls_back(t, s)
    t.contains(s.reason("web"), "exited with code 1")
    t.eq(replaced(s), [["web.1"], ["web.1"]])  # forward, and back

def test_rolling_gives_up_on_a_task_that_is_never_ready(t):
    s = play(t, "rolling", unhealthy = ["web@new"])
    rolls_back(t, s)
    t.contains(s.reason("web"), "wasn't ready in time")
    t.true(s.duration >= 300)

def test_rolling_notices_failures_within_the_monitors_time(t):
    s = play(t, "rolling", {"monitor": "30s"}, crash = {"web@new": "20s"})
    rolls_back(t, s)  # the old task kept serving
    succeeds(t, play(t, "rolling", {"monitor": "10s"}, crash = {"web@new": "20m"}))

def test_rolling_lets_a_part_of_the_tasks_fail(t):
    how = {"max_failure_ratio": 0.25}
    one = play(t, "rolling", how, unhealthy = ["web.2@new"])
    t.eq(one.ops("web")[4].failed, ["web.2"])
    t.eq(one.ops("web")[4].ok, True)
    rolls_back(t, play(t, "rolling", how, unhealthy = ["web.2@new", "web.3@new"]))

def test_rolling_can_stand_still_or_go_on_instead(t):
    s = play(t, "rolling", {"on_failure": "pause"}, crash = ["web@new"])
    t.eq((s.outcome("web"), s.release), ("paused", "paused"))
    t.eq(replaced(s), [["web.1"]])
    s = play(t, "rolling", {"on_failure": "continue"}, crash = ["web.1@new"])
    t.eq(replaced(s), [["web.1"], ["web.2"], ["web.3"], ["web.4"]])

def test_rolling_outlives_nodes(t):
    s = play(t, "rolling", crash = ["node:n1"])
    succeeds(t, s)

def test_rolling_survives_its_leaders(t):
    succeeds(t, survives(t, "rolling", {"parallelism": 2, "delay": "5s"}, start = {"web": "7s"}))
    rolls_back(t, survives(t, "rolling", crash = ["web.3@new"]))

# canary: a few new tasks beside the old ones first.

def test_canary_stands_beside_the_old_tasks(t):
    s = play(t, "canary", {"bake": "5m"})
    succeeds(t, s)
    t.eq(did(s, "surge"), ["surge canary 1"])
    t.eq(did(s, "adopt"), ["adopt canary"])
    t.eq(replaced(s), [["web.1"], ["web.2"], ["web.3"]])  # it has become the fourth
    t.eq(s.duration, 300 + 3 * 10)
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (0, 1))

def test_canary_of_more_tasks(t):
    s = play(t, "canary", {"count": "50%", "parallelism": "100%"})
    succeeds(t, s)
    t.eq(did(s, "surge"), ["surge canary 2"])
    t.eq([len(batch) for batch in replaced(s)], [2])

def test_canary_that_fails_is_the_only_one(t):
    s = play(t, "canary", {"bake": "5m"}, crash = {"web@new": "4m"})
    rolls_back(t, s)
    t.eq(replaced(s), [])
    t.eq(s.max_surge("web"), 1)

def test_canary_goes_back_if_the_rest_fails(t):
    rolls_back(t, play(t, "canary", crash = ["web.1@new"]))

def test_canary_is_promoted_by_an_operator(t):
    s = play(t, "canary", {"promote": True})
    succeeds(t, s)
    t.eq(did(s, "wait_signal"), ["wait_signal promote"])
    t.eq(s.ops("web")[4].at - s.ops("web")[3].at, 60)  # an operator takes a minute here

def test_canary_waits_for_its_operator(t):
    s = play(t, "canary", {"promote": True}, signals = [])
    rolls_back(t, s)
    t.eq(s.duration, 24 * 3600)  # the deadline of a rollout
    t.contains(s.reason("web"), "deadline")

def test_canary_must_please_its_probe(t):
    succeeds(t, play(t, "checked_canary"))
    s = play(t, "checked_canary", probes = {"web": [True, True, False]})
    rolls_back(t, s)
    t.contains(s.reason("web"), "1 of 3 samples were bad")

def test_canary_of_a_global_service(t):
    s = play(t, "canary", {"count": 2}, more = {"mode": "global"})
    succeeds(t, s)
    t.eq(did(s, "surge"), ["surge canary 2"])
    t.eq(sorted([task.node for task in s.tasks("web")]), ["n1", "n2", "n3", "n4"])

def test_canary_of_nothing(t):
    t.eq(play(t, "canary", more = {"replicas": 0}).outcome("web"), "succeeded")

def test_canary_survives_its_leaders(t):
    succeeds(t, survives(t, "canary", {"promote": True}))
    succeeds(t, survives(t, "canary", more = {"mode": "global"}))
    rolls_back(t, survives(t, "checked_canary", probes = {"web": False}))

# Hours: nothing proceeds at night or on a weekend.

office = "Mon-Fri 09:00-17:00"

def test_canary_bakes_in_business_hours(t):
    s = play(t, "canary", {"bake": "6h", "hours": office}, more = {"deadline": "72h"})
    succeeds(t, s)
    baked = [op for op in s.ops("web") if op.kind == "wait_healthy"][0]
    t.eq(baked.ended - baked.at, (6 + 16) * 3600)  # the night doesn't count

def test_canary_waits_for_business_hours(t):
    s = play(t, "canary", {"hours": office}, more = {"deadline": "72h"}, at = "Fri 17:00")
    succeeds(t, s)
    surged = [op for op in s.ops("web") if op.kind == "surge"][0]
    t.eq(surged.at, (7 + 2 * 24 + 9) * 3600)  # on Monday at 9

def test_canary_that_fails_at_night_is_dropped_at_night(t):
    how = {"bake": "6h", "hours": office}
    s = play(t, "canary", how, more = {"deadline": "72h"}, crash = {"web@new": "10h"})
    rolls_back(t, s)
    t.eq(s.duration, 10 * 3600)

def test_hours_need_a_deadline_that_covers_them(t):
    s = play(t, "canary", {"hours": office}, at = "Fri 17:00")
    rolls_back(t, s)
    t.contains(s.reason("web"), "it took longer than its deadline")

# blue_green: all new tasks beside all old ones.

def test_blue_green_has_both_at_once(t):
    s = play(t, "blue_green", {"bake": "1m"})
    succeeds(t, s)
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (0, 4))
    t.eq(s.duration, 60)
    t.eq(replaced(s), [])

def test_blue_green_goes_back_unseen(t):
    rolls_back(t, play(t, "blue_green", unhealthy = ["web@new"]))
    rolls_back(t, play(t, "blue_green", {"bake": "1m"}, unhealthy = {"web@new": "30s"}))

def test_blue_green_needs_room(t):
    s = play(t, "blue_green", more = {"max_surge": "50%"})
    rolls_back(t, s)
    t.contains(s.reason("web"), "max_surge allows 2 tasks beside the slots, not 4")

def test_blue_green_is_promoted_by_an_operator(t):
    s = play(t, "blue_green", {"promote": True})
    succeeds(t, s)
    t.eq(s.duration, 60)

def test_blue_green_gives_no_requests_to_both(t):
    s = play(t, "blue_green", {"promote": True})
    kinds = [op.kind for op in s.ops("web")]
    t.eq(kinds, ["begin", "traffic", "surge", "wait_healthy", "wait_signal", "traffic", "adopt", "succeed"])
    t.eq(did(s, "traffic"), ["traffic 0% to the new version", "traffic 100% to the new version"])

def test_blue_green_of_nothing(t):
    t.eq(play(t, "blue_green", more = {"replicas": 0}).outcome("web"), "succeeded")

def test_blue_green_survives_its_leaders(t):
    succeeds(t, survives(t, "blue_green", {"bake": "10s", "promote": True}, start = {"web": "20s"}))
    rolls_back(t, survives(t, "blue_green", crash = ["web@new"]))

# progressive: more and more new tasks.

def test_progressive_grows_step_by_step(t):
    s = play(t, "progressive", {"weights": [25, 50, 100], "hold": "10m"})
    succeeds(t, s)
    t.eq(did(s, "surge"), ["surge canary 1", "surge canary 2", "surge canary 4"])
    t.eq(len(did(s, "pause")), 3)
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (0, 4))

def test_progressive_rolls_what_its_weights_leave(t):
    s = play(t, "progressive", {"weights": [50]})
    succeeds(t, s)
    t.eq(replaced(s), [["web.1"], ["web.2"]])

def test_progressive_holds_while_the_probe_is_bad(t):
    s = play(t, "checked_progressive", {"weights": [50], "hold": "10m"}, probes = {"web": [False, False, True]})
    succeeds(t, s)
    t.eq(len(did(s, "pause")), 3)
    t.eq([op.ok for op in s.ops("web") if op.kind == "check"], [False, False, True])

def test_progressive_gives_up(t):
    s = play(t, "checked_progressive", {"weights": [25, 100]}, probes = {"web": [True, False]})
    rolls_back(t, s)
    t.eq(s.reason("web"), "at 100% the probe was bad for the 3. time")

def test_progressive_stops_growing_when_tasks_fail(t):
    s = play(t, "progressive", {"weights": [25, 50, 100]}, crash = ["web.6@new"])
    rolls_back(t, s)
    t.contains(s.reason("web"), "at 50%: ")

def test_progressive_pauses_at_night(t):
    how = {"weights": [25, 50, 100], "hold": "4h", "hours": office}
    s = play(t, "progressive", how, more = {"deadline": "72h"}, at = "Mon 12:00")
    succeeds(t, s)
    hours = [12 + op.at // 3600 for op in s.ops("web") if op.kind == "surge"]
    t.eq(hours, [12, 16, 24 + 12])  # at 20:00 it would have been night

def test_progressive_of_nothing(t):
    t.eq(play(t, "progressive", more = {"replicas": 0}).outcome("web"), "succeeded")

def test_progressive_survives_its_leaders(t):
    succeeds(t, survives(t, "checked_progressive", {"weights": [25, 75]}, probes = {"web": [False, True]}))
    rolls_back(t, survives(t, "checked_progressive", probes = {"web": False}))

# one_zone_at_a_time: zones never mix.

def zones(s):
    """The zones of each batch."""
    of = {"n%d" % (i + 1): labels["zone"] for i, labels in enumerate(two_zones)}
    return [sorted(set([of[node] for node in op.nodes])) for op in s.ops("web") if op.kind == "replace"]

def test_one_zone_at_a_time_never_mixes_zones(t):
    s = play(t, "one_zone_at_a_time")
    succeeds(t, s)
    t.eq([len(batch) for batch in replaced(s)], [2, 2])
    t.eq(zones(s), [["a"], ["b"]])
    t.eq((s.max_unavailable("web"), s.max_surge("web")), (0, 2))

def test_one_zone_at_a_time_rests_between_zones(t):
    s = play(t, "one_zone_at_a_time", {"delay": "5m", "monitor": "10s"})
    succeeds(t, s)
    t.eq(s.duration, 10 + 300 + 10)

def test_one_zone_at_a_time_goes_by_any_key(t):
    s = play(t, "one_zone_at_a_time", {"key": "node.hostname"})
    succeeds(t, s)
    t.eq([len(batch) for batch in replaced(s)], [1, 1, 1, 1])

def test_one_zone_at_a_time_leaves_the_other_zones_alone(t):
    s = play(t, "one_zone_at_a_time", crash = ["web@new"])
    rolls_back(t, s)
    t.eq(zones(s), [["a"], ["a"]])

def test_one_zone_at_a_time_starts_where_you_say(t):
    s = play(t, "one_zone_at_a_time", {"first": ["b"]})
    succeeds(t, s)
    t.eq(zones(s), [["b"], ["a"]])

def test_one_zone_at_a_time_knows_its_zones(t):
    s = play(t, "one_zone_at_a_time", {"first": ["c"]})
    rolls_back(t, s)
    t.eq(s.reason("web"), "no task runs where node.labels.zone is c: it is a, b")
    t.eq(replaced(s), [])

def test_one_zone_at_a_time_asks_a_probe_after_each_zone(t):
    succeeds(t, play(t, "checked_zones"))
    s = play(t, "checked_zones", {"first": ["b"]}, probes = {"web": False})
    rolls_back(t, s)
    t.eq(zones(s)[0], ["b"])
    t.contains(s.reason("web"), "1 of 1 samples were bad")

def test_one_zone_at_a_time_survives_its_leaders(t):
    succeeds(t, survives(t, "one_zone_at_a_time", {"delay": "1m"}))
    rolls_back(t, survives(t, "one_zone_at_a_time", crash = {"web@new": "20s"}))

# rings: nodes that matter less come first.

ringed = [{"ring": "canary"}, {}, {"ring": "early"}, {}]

def rung(s):
    """The nodes of each batch."""
    return [op.nodes for op in s.ops("web") if op.kind == "replace"]

def test_rings_go_from_the_inside_out(t):
    s = play(t, "rings", {"first": ["canary", "early"], "bake": "2h"}, nodes = ringed, more = {"mode": "global"})
    succeeds(t, s)
    t.eq(rung(s), [["n1"], ["n3"], ["n2"], ["n4"]])
    t.eq(s.duration, 3 * 2 * 3600 + 10)  # the last ring's first task has baked for longer

def test_rings_protect_those_outside(t):
    how = {"first": ["canary"], "bake": "2h"}
    s = play(t, "rings", how, nodes = ringed, more = {"mode": "global"}, crash = {"web@new": "1h"})
    rolls_back(t, s)
    t.eq(rung(s), [["n1"], ["n1"]])
    s = play(t, "rings", how, nodes = ringed, more = {"mode": "global"}, crash = ["web@new"])
    rolls_back(t, s)
    t.eq(rung(s), [["n1"], ["n1"]])
    s = play(t, "checked_rings", how, nodes = ringed, more = {"mode": "global"}, probes = {"web": False})
    rolls_back(t, s)
    t.eq(rung(s), [["n1"], ["n1"]])

def test_rings_bake_in_business_hours(t):
    how = {"first": ["canary"], "bake": "4h", "hours": office}
    s = play(t, "rings", how, nodes = ringed, more = {"mode": "global", "deadline": "72h"})
    succeeds(t, s)
    t.true(s.duration > 20 * 3600)

def test_rings_have_nodes(t):
    s = play(t, "rings", {"first": ["canaries"]}, nodes = ringed, more = {"mode": "global"})
    rolls_back(t, s)
    t.contains(s.reason("web"), "no task runs where node.labels.ring is canaries")

def test_rings_survive_their_leaders(t):
    how = {"first": ["canary"], "bake": "1m", "hours": office}
    succeeds(t, survives(t, "rings", how, nodes = ringed, more = {"mode": "global"}))
    rolls_back(t, survives(t, "rings", how, nodes = ringed, more = {"mode": "global"}, crash = {"web@new": "30s"}))

# all_at_once.

def test_all_at_once_is_quick(t):
    s = play(t, "all_at_once")
    succeeds(t, s)
    t.eq(replaced(s), [["web.1", "web.2", "web.3", "web.4"]])
    t.eq((s.max_unavailable("web"), s.max_surge("web"), s.duration), (0, 4, 10))

def test_all_at_once_goes_back_at_once(t):
    s = play(t, "all_at_once", crash = ["web.2@new"])
    rolls_back(t, s)

def test_all_at_once_survives_its_leaders(t):
    succeeds(t, survives(t, "all_at_once", {"order": "stop-first"}, start = {"web": "10s"}))
    rolls_back(t, survives(t, "all_at_once", unhealthy = ["web@new"]))
