"""Tests of the strategies of @orch//traffic.star, on simulated clusters; see rollout_test.star."""

def play(t, strategy, how = {}, **happens):
    return t.simulate("testdata/traffic.star", params = {"strategy": strategy, "how": how}, **happens)

def steps(s):
    return [op.text for op in s.ops("web") if op.kind in ("traffic", "surge", "adopt", "drop") and not op.engine]

def succeeds(t, s):
    t.eq(s.reason("web"), "")
    t.eq((s.outcome("web"), s.running("web", "new"), s.running("web", "old")), ("succeeded", 4, 0))
    t.eq(s.max_unavailable("web"), 0)

def rolls_back(t, s):
    t.eq((s.outcome("web"), s.running("web", "new"), s.running("web", "old")), ("rolled_back", 0, 4))
    t.eq(s.max_unavailable("web"), 0)

# guarded: more requests as the evidence comes in.

def guard(t, rate, how = {}, **happens):
    return play(t, "guarded", how, requests = {"web": rate}, **happens)

def watches(s):
    return [op for op in s.ops("web") if op.kind == "watch"]

def test_guarded_gets_more_and_more_requests(t):
    s = guard(t, 50)
    succeeds(t, s)
    t.eq([step for step in steps(s) if step.startswith("traffic")], [
        "traffic %d%% to the new version" % percent
        for percent in (0, 5, 20, 40, 100)
    ])
    t.contains(watches(s)[-1].reason, "the new version failed 0 of 15")
    t.eq(s.duration < 60, True)

def test_guarded_is_faster_with_more_traffic(t):
    t.eq(guard(t, 5000).duration, 3 + 30)

def test_guarded_stops_a_version_that_fails_all_requests(t):
    s = guard(t, 50, errors = {"web@new": 1})
    rolls_back(t, s)
    t.contains(s.reason("web"), "with 5% of the traffic, the new version failed 3 of 3 requests, and the old one 0 of")
    t.eq(s.max_surge("web"), 1)

def test_guarded_stops_it_with_little_traffic_too(t):
    for rate in (0.1, 1, 5):
        rolls_back(t, guard(t, rate, errors = {"web@new": 1}))

def test_guarded_accepts_errors_that_both_versions_have(t):
    succeeds(t, guard(t, 50, errors = {"web": 0.3}))
    succeeds(t, guard(t, 5000, errors = {"web@new": 0.005}))
    rolls_back(t, guard(t, 5000, {"error_rate": 0.001}, errors = {"web@new": 0.005}))

def test_guarded_does_not_wait_long_for_requests(t):
    s = guard(t, 0)
    succeeds(t, s)
    t.eq(s.duration, 45)
    t.eq(watches(s)[-1].reason, "the new version got no requests in the last 30s, so it is untested")
    s = guard(t, 1)
    succeeds(t, s)
    t.eq(s.duration, 75)
    t.contains(watches(s)[-1].reason, "that is too little traffic in the last 30s to judge it")

def test_guarded_needs_no_requests_to_the_old_version(t):
    s = guard(t, {"20s": 50}, errors = {"web@new": 1})
    rolls_back(t, s)
    t.contains(watches(s)[-1].reason, "without requests to the old version, they could not be compared")

def test_guarded_keeps_watching_after_the_switch(t):
    s = guard(t, 1, {"weights": [], "standby": "1h"}, errors = {"web@new": 0.5})
    rolls_back(t, s)
    t.contains(s.reason("web"), "after the switch, the new version failed")
    t.eq([op.text for op in s.ops("web") if op.kind == "replace"], [])

def test_guarded_notices_crashes_without_traffic(t):
    rolls_back(t, guard(t, 0, crash = ["web@new"]))
    rolls_back(t, guard(t, 0, crash = {"web@new": "8s"}))

def test_guarded_fails_if_the_requests_cannot_be_counted(t):
    succeeds(t, play(t, "guarded", probes = {"web": [False] * 20 + [True]}))
    s = play(t, "guarded", probes = {"web": False})
    rolls_back(t, s)
    t.contains(s.reason("web"), "cannot count the requests")

def test_guarded_with_one_replica_and_with_shared_data(t):
    for replicas, data in ((1, ""), (1, "shared"), (3, "shared")):
        params = {"strategy": "guarded", "replicas": replicas, "data": data}
        for failing, version in ((0, "new"), (1, "old")):
            s = t.simulate("testdata/traffic.star", params, requests = {"web": 50}, errors = {"web@new": failing})
            t.eq((s.running("web", version), s.running("web")), (replicas, replicas))

def test_guarded_says_what_to_use_for_exclusive_data(t):
    params = {"strategy": "guarded", "replicas": 1, "data": "exclusive"}
    t.contains(t.plan("testdata/traffic.star", params).warnings[0], 'writes to volume "data": use the default strategy')
    t.contains(t.simulate("testdata/traffic.star", params).reason("web"), "such as the default one")
    t.eq(t.plan("testdata/traffic.star", dict(params, data = "shared")).warnings, [])

def test_guarded_takes_increasing_weights(t):
    t.eq(guard(t, 50, {"weights": [50, 10]}).reason("web"), "weights must increase, unlike [50, 10]")
    t.eq(steps(guard(t, 50, {"standby": "soon"})) + steps(guard(t, 50, {"patience": "some"})), [])

def test_guarded_names_a_wrong_parameter_before_it_begins(t):
    for how, want in (
        ({"weights": 5}, "weights must be a list of percentages such as [5, 20, 40], not 5"),
        ({"weights": ["5%"]}, 'weights must be a list of percentages such as [5, 20, 40], not ["5%"]'),
        ({"weights": [0.5]}, "weights must be percentages from 1 to 100, unlike [0.5]"),
        ({"patience": 15}, 'patience must be a duration such as "30s", not 15'),
        ({"enough": "many"}, 'enough must be a number of requests, not "many"'),
        ({"error_rate": "1%"}, 'error_rate must be a fraction such as 0.01, not "1%"'),
    ):
        s = guard(t, 50, how)
        t.eq((s.reason("web"), steps(s)), (want, []))

def test_guarded_warns_if_it_sees_no_requests(t):
    t.eq(t.plan("testdata/traffic.star", {"strategy": "guarded", "protocol": "tcp"}).warnings, [])
    t.contains(t.plan("testdata/traffic.star", {"strategy": "guarded", "port": 0}).warnings[0], "publishes no port")

def test_guarded_survives_its_leaders(t):
    succeeds(t, guard(t, 500, {"standby": "3s"}, kill_leader_at = "every"))
    rolls_back(t, guard(t, 50, errors = {"web@new": 1}, kill_leader_at = "every"))

def test_other_strategies_stand_by_on_request(t):
    for strategy, how in (("blue_green", {}), ("weighted_canary", {"weights": []})):
        happens = {"requests": {"web": 50}, "errors": {"web@new": 1}}
        succeeds(t, play(t, strategy, how, **happens))
        t.eq(steps(play(t, strategy, {"standby": "soon"})), [])
        rolls_back(t, play(t, strategy, dict(how, standby = "10m"), **happens))
        s = play(t, strategy, dict(how, standby = "10m"), requests = {"web": 50})
        succeeds(t, s)
        t.eq(s.duration // 60, 10)

# weighted_canary: more and more requests.

def test_weighted_canary_gets_more_and_more_requests(t):
    s = play(t, "weighted_canary", {"weights": [10, 50]})
    succeeds(t, s)
    t.eq(steps(s), [
        "traffic 0% to the new version",
        "surge canary 1",
        "traffic 10% to the new version",
        "surge canary 2",
        "traffic 50% to the new version",
        "surge canary 4",
        "traffic 100% to the new version",
        "adopt canary",
    ])
    t.eq(s.duration, 2 * 5 * 60)  # 5 samples of a minute in each step

def test_weighted_canary_is_compared_with_the_old_version(t):
    s = play(t, "weighted_canary", {"weights": [10], "samples": 3, "interval": "2m"})
    t.eq(
        [op.text for op in s.ops("web") if op.kind == "analyze"],
        ["analyze error_rate and p90 against the old version 3 times, 2m0s apart"],
    )

def test_weighted_canary_that_is_worse_loses_its_requests(t):
    s = play(t, "weighted_canary", probes = {"web": [True, True, True, True, True, False]})
    rolls_back(t, s)
    t.contains(s.reason("web"), "at 25%: 1 of 1 samples were bad")
    t.eq(s.max_surge("web"), 1)

def test_weighted_canary_may_have_a_bad_sample(t):
    how = {"weights": [25], "max_bad": 1}
    succeeds(t, play(t, "weighted_canary", how, probes = {"web": [False, True]}))
    rolls_back(t, play(t, "weighted_canary", how, probes = {"web": [False, True, False]}))

def test_weighted_canary_that_crashes(t):
    rolls_back(t, play(t, "weighted_canary", crash = ["web@new"]))

def test_weighted_canary_takes_increasing_weights(t):
    s = play(t, "weighted_canary", {"weights": [50, 10]})
    rolls_back(t, s)
    t.eq(s.reason("web"), "weights must increase, unlike [50, 10]")

def test_weighted_canary_needs_a_published_port(t):
    params = {"strategy": "weighted_canary", "port": 0}
    t.contains(t.plan("testdata/traffic.star", params).warnings[0], 'service "web" publishes no port')
    t.eq(t.plan("testdata/traffic.star", {"strategy": "weighted_canary"}).warnings, [])

def test_weighted_canary_cannot_steer_the_port_of_a_role(t):
    params = {"strategy": "weighted_canary", "protocol": "tcp", "role": "primary"}
    t.contains(t.plan("testdata/traffic.star", params).warnings[0], "publishes only ports with a role")

def test_weighted_canary_warns_that_connections_show_no_errors(t):
    params = {"strategy": "weighted_canary", "protocol": "tcp"}
    t.contains(t.plan("testdata/traffic.star", params).warnings[0], "never sees an HTTP error")

def test_weighted_canary_survives_its_leaders(t):
    how = {"weights": [25], "samples": 2, "promote": True}
    succeeds(t, play(t, "weighted_canary", how, kill_leader_at = "every"))
    rolls_back(t, play(t, "weighted_canary", how, probes = {"web": False}, kill_leader_at = "every"))

# dark_launch: new tasks without requests.

def test_dark_launch_is_adopted(t):
    s = play(t, "tested_dark_launch")
    succeeds(t, s)
    t.eq(steps(s), [
        "traffic 0% to the new version",
        "surge dark 1",
        "surge dark 4",
        "traffic 100% to the new version",
        "adopt dark",
    ])

def test_dark_launch_is_dropped(t):
    s = play(t, "dark_launch", {"adopt": False, "count": 2})
    rolls_back(t, s)
    t.eq(steps(s), ["traffic 0% to the new version", "surge dark 2", "drop dark"])
    t.eq(s.reason("web"), "the new version passed its dark launch")

def test_dark_launch_gets_copies_of_requests(t):
    how = {"mirror": "10%", "methods": ["GET", "POST"]}
    s = play(t, "dark_launch", how)
    succeeds(t, s)
    t.eq(steps(s), [
        "traffic 0% to the new version",
        "surge dark 1",
        "traffic 0% to the new version, 10% mirrored (GET POST)",
        "surge dark 4",
        "traffic 100% to the new version",
        "adopt dark",
    ])
    t.eq([op.text for op in s.ops("web") if op.kind == "check"], ["check error_rate and p90 against the old version"])
    s = play(t, "dark_launch", how, probes = {"web": False})
    rolls_back(t, s)
    t.eq(s.max_surge("web"), 1)

def test_dark_launch_copies_requests_only(t):
    params = {"strategy": "dark_launch", "how": {"mirror": 10}}
    t.eq(t.plan("testdata/traffic.star", params).warnings, [])
    params["protocol"] = "tcp"
    t.contains(t.plan("testdata/traffic.star", params).warnings[0], 'publishes no port of protocol "http"')

def test_dark_launch_fails_unseen(t):
    s = play(t, "tested_dark_launch", probes = {"web": False})
    rolls_back(t, s)
    t.eq(steps(s), ["traffic 0% to the new version", "surge dark 1"])
    rolls_back(t, play(t, "dark_launch", crash = {"web@new": "5m"}))

def test_dark_launch_survives_its_leaders(t):
    succeeds(t, play(t, "tested_dark_launch", {"promote": True}, kill_leader_at = "every"))
    rolls_back(t, play(t, "dark_launch", {"adopt": False}, kill_leader_at = "every"))
