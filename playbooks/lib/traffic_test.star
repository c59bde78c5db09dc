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
