"""Tests of t.simulate with autoscale()."""

def simulate(t, requests, params = {}, watch = "20m", **what):
    what.setdefault("before", params)
    what.update(watch = watch, requests = {"web": requests}, capacity = {"web": 100})
    return t.simulate("scaling.star", params, **what)

def counts(s, service = "web"):
    return [(c.at, c.count, c.kind) for c in s.scaling(service).changes]

def test_without_watch_the_first_count_stays(t):
    s = t.simulate("scaling.star", {"worker": True}, requests = {"web": 1000})
    t.eq((s.release, s.running("web", "new"), s.running("worker", "new")), ("succeeded", 1, 1))
    t.fails(lambda: s.scaling("web"), 'service "web" needs autoscale.., and t.simulate a time such as watch')

def test_a_constant_load_has_been_there_before(t):
    web = simulate(t, 700).scaling("web")
    t.eq((web.changes, web.peak, web.count, web.task_minutes, web.queued), ([], 10, 10, 200, 0))
    t.fails(lambda: web.count_at("21m"), 'time must be a time from "0s" to "20m"')

def test_a_request_wakes_between_ticks(t):
    s = simulate(t, {"61s": 50, "2m": 0}, start = {"web": "4s"})
    t.eq(counts(s), [(61, 1, "wake"), (17 * 60, 0, "sleep")])
    t.eq(s.scaling("web").queued, 4 + 4)  # the start, and 200 requests at 50 more than arrive
    t.contains(s.events, "shop/web: scales from 1 to 0: no requests for 15m")

def test_scaling_is_neither_an_outage_nor_a_surge(t):
    s = simulate(t, {"0s": 300, "1m": 1000, "5m": 70}, start = {"web": "30s"})
    t.eq((s.max_unavailable("web"), s.max_surge("web"), s.running("web")), (0, 0, 1))

def test_the_count_falls_only_after_a_rollout(t):
    s = simulate(t, {"0s": 700, "1s": 70}, before = None, start = {"web": "4m"})
    t.true(s.duration > 10 * 60)
    t.true(counts(s)[0][0] >= s.duration + 5 * 60 - 2)
    t.eq((s.release, s.scaling("web").count), ("succeeded", 1))

def test_the_count_rises_during_a_rollout(t):
    s = simulate(t, {"0s": 200, "30s": 700}, before = None, start = {"web": "1m"})
    t.true(counts(s)[0][0] < s.duration)
    t.eq((s.release, s.running("web", "new"), s.running("web", "old")), ("succeeded", 10, 0))

def test_new_leaders_keep_the_count(t):
    t.eq(counts(simulate(t, 200, before = None, watch = "1m", kill_leader_at = "every")), [])
    t.eq(counts(simulate(t, 200, before = None, watch = "10m", kill_leader_at = 1)), [])

def test_a_release_wakes_one_task(t):
    s = simulate(t, 0, before = None)
    t.eq([(c.count, c.kind) for c in s.scaling("web").changes], [(1, "wake"), (0, "sleep")])

def test_a_release_lowers_max(t):
    t.eq([c[:2] for c in counts(simulate(t, 700, {"max": 8}, before = {}))], [(0, 8)])

def test_a_release_adds_and_removes_autoscale(t):
    t.eq(simulate(t, 200, before = {"fixed": 5}).scaling("web").count, 3)
    t.eq(counts(simulate(t, 200, {"fixed": 5}, before = {})), [(0, 5, "release")])

def test_the_count_stops_rising_without_room(t):
    s = simulate(t, {"0s": 70, "1m": 1400}, {"cpus": 100}, nodes = 2, watch = "5m")
    t.eq(s.running("web"), 4)
    t.true(s.scaling("web").peak < 20)
    t.eq(s.scaling("web").queued, 4 * 60)

def test_a_node_that_is_down_delays_the_fall(t):
    s = simulate(t, {"0s": 700, "1m": 70}, crash = {"node:n2": "1m"})
    t.eq(counts(s), [(16 * 60, 1, "policy")])

def test_each_probe_has_its_values(t):
    s = simulate(t, 0, {"worker": True}, values = {"worker": 1, "worker:of=pdf": {"0s": 1, "1m": 5}})
    t.eq(counts(s, "worker"), [(60, 6, "policy")])

def test_a_probe_that_fails_keeps_the_count_and_raises_an_alert(t):
    s = simulate(t, 0, {"worker": True}, values = {"worker": {"0s": 2, "1m": None}})
    t.eq((counts(s, "worker"), s.running("worker")), ([], 4))
    t.contains(s.alerts("worker")["scaling policy"], "has no value")

def test_a_policy_can_probe_the_traffic(t):
    t.eq(simulate(t, {"0s": 50, "1m": 300}, {"policy": "by_traffic"}).scaling("web").count, 5)

def test_bad_arguments(t):
    for why, what in {
        'requests must give "web" times such as "5m" as keys, not "soon"': dict(requests = {"web": {"soon": 1}}),
        'requests must give "web" a number of requests per second, not -1': dict(requests = {"web": {"1m": -1}}),
        'requests must give "web" at least one time': dict(requests = {"web": {}}),
        'requests gives "web" two numbers for the time 1m': dict(requests = {"web": {"1m": 1, "60s": 2}}),
        'write capacity = {"web": 100}': dict(requests = {"web": 1}),
        'capacity must give "web" a number of requests per second above 0': dict(capacity = {"web": 0}),
        'capacity names service "cache", which has no autoscale': dict(capacity = {"cache": 1}),
        'values names service "wob", which doesn\'t exist': dict(values = {"wob": 1}),
        'values must give "web" a number or None, not "1"': dict(values = {"web": "1"}),
        "capacity only has an effect while": dict(capacity = {"web": 1}, watch = None),
        'runs probe.http."http://queue/length"., which has no value: write values': dict(params = {"worker": True}),
    }.items():
        t.fails(lambda: t.simulate("scaling.star", **({"watch": "1m"} | what)), why)

def test_a_policy_that_fails_ends_the_simulation(t):
    t.fails(
        lambda: simulate(t, {"0s": 1, "1m": 500}, {"policy": "fragile"}),
        'the policy of service "web" fails after 1m2s: .*scaling.star:6',
    )

def sleeping(t, policies, jobs = 0, route = True):
    params = {"policies": policies, "route": route}
    return t.simulate("sleeping.star", params, before = params, watch = "20m", values = {"worker": jobs})

def test_jobs_and_the_clock_keep_a_service_awake(t):
    for policies, count in {"exec": 2, "clock cpu requests": 1, "clock mean": 1}.items():
        s = sleeping(t, policies, 500)
        t.eq((policies, counts(s, "worker"), s.running("worker")), (policies, [], count))

def test_a_floor_does_not_keep_a_service_awake(t):
    for policies in ["floor mean", "cpu exec", "cpu broker"]:
        s = sleeping(t, policies)
        t.eq((policies, counts(s, "worker"), s.running("worker"), s.alerts("worker")), (policies, [], 0, {}))

def test_jobs_wake_a_service(t):
    s = sleeping(t, "broker", {"0s": 0, "1m": 500})
    t.eq(counts(s, "worker"), [(60, 1, "wake"), (62, 2, "policy")])

def test_a_queue_stays_awake_for_the_policy_that_probes_it(t):
    s = sleeping(t, "broker", route = False)
    t.eq((s.running("worker"), s.running("broker"), counts(s, "broker")), (0, 1, []))
    t.eq(sleeping(t, "requests").running("broker"), 0)

def test_an_alert_names_the_probed_service(t):
    t.contains(sleeping(t, "broker", None).alerts("worker")["scaling policy"], '"http://broker:8000/n"')

def test_a_command_needs_a_task(t):
    s = sleeping(t, "exec", {"0s": 0, "1m": 500}, route = False)
    t.contains(s.alerts("worker")["scaling policy"], "no ready task")
