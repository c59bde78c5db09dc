"""Tests of t.simulate."""

def test_each_service_and_job_goes_forward(t):
    s = t.simulate("shop.star")
    t.eq(s.release, "succeeded")
    t.eq(s.reason(), "")
    t.eq([s.outcome(n) for n in ["db", "web", "seed"]], ["succeeded"] * 3)
    t.eq(s.outcome("migrate"), "changed")  # it runs only when it is asked for
    t.eq(s.ops("web")[1].text, "run migrate")
    t.true(s.ops("web")[1].engine)
    t.contains(s.events, "  shop/web.1#2 ready")
    t.contains(s.events, "~ shop/db~1: db:older -> db:2")

def test_a_dependency_comes_first(t):
    s = t.simulate("shop.star", start = {"db": "20s"})
    t.eq(s.ops("db")[-1].kind, "succeed")
    t.eq(s.ops("db")[-1].at, 21)
    t.eq(s.ops("web")[0].at, 21)
    t.eq((s.max_unavailable("db"), s.max_surge("db")), (1, 0))

def test_ops_have_all_fields(t):
    op = t.simulate("shop.star").ops("db")[-2]
    t.eq((op.kind, op.slots, op.ended - op.at), ("wait_healthy", ["db.1"], 1))
    t.eq((op.ok, op.reason, op.failed), (True, "", []))
    t.eq(op.text, "wait_healthy db.1 for 1s")
    t.eq(len(op.nodes), 1)

def test_before_says_what_differs(t):
    s = t.simulate("shop.star", before = {"image": "db:1"})
    t.eq([s.outcome(n) for n in ["db", "web", "migrate", "seed"]], ["succeeded"] + ["unchanged"] * 3)
    t.eq((s.running("web", "old"), s.running("db", "new"), s.running("web")), (3, 1, 3))
    t.eq(s.ops("web"), [])
    s = t.simulate("shop.star", before = {})
    t.eq((s.release, s.outcome("db"), s.duration), ("succeeded", "unchanged", 0))

def test_services_come_and_go(t):
    come = t.simulate("shop.star", params = {"extra": True}, before = {})
    t.eq((come.outcome("cache"), come.running("cache", "new")), ("created", 1))
    go = t.simulate("shop.star", before = {"extra": True})
    t.eq((go.outcome("cache"), go.tasks("cache"), go.max_unavailable("cache")), ("removed", [], 0))
    back = t.simulate("shop.star", params = {"extra": True}, before = {}, crash = ["cache@new"])
    t.eq((back.release, back.outcome("cache")), ("rolled_back", "rolled_back"))

def test_a_change_without_tasks(t):
    s = t.simulate("shop.star", params = {"replicas": 5}, before = {})
    t.eq((s.outcome("web"), s.running("web"), s.max_unavailable("web"), s.max_surge("web")), ("changed", 5, 0, 0))
    s = t.simulate("shop.star", params = {"replicas": 1}, before = {"image": "db:1"})
    t.eq((s.running("web"), s.max_unavailable("web")), (1, 0))

def test_a_release_is_all_or_nothing(t):
    s = t.simulate("shop.star", crash = ["web@new"])
    t.eq((s.release, s.outcome("db"), s.outcome("web")), ("rolled_back", "rolled_back", "rolled_back"))
    t.contains(s.reason(), "web: web.1 failed: exited with code 1")
    t.eq([(x.slot, x.version, x.state) for x in s.tasks("db")], [("db.1", "old", "running")])
    first = t.simulate("shop.star", crash = ["db@new"])
    t.eq(first.outcome("web"), "unchanged")

def test_a_release_can_pause(t):
    s = t.simulate("shop.star", params = {"strategy": "unsure"}, unhealthy = ["web@new"])
    t.eq((s.outcome("web"), s.reason("web"), s.release, s.reason()), ("paused", "sick", "paused", "web: sick"))

def test_a_job_fails(t):
    s = t.simulate("shop.star", crash = ["migrate@new"])
    t.eq(s.outcome("web"), "rolled_back")
    t.contains(s.reason("web"), 'job "migrate" failed')
    s = t.simulate("shop.star", crash = ["seed@new"])
    t.eq((s.outcome("seed"), s.release), ("rolled_back", "rolled_back"))
    t.contains(s.reason(), "seed: ")
    s = t.simulate("shop.star", params = {"on_failure": "continue"}, crash = ["seed@new"])
    t.eq((s.outcome("seed"), s.outcome("web"), s.release), ("failed", "succeeded", "failed"))

def test_a_broken_strategy_needs_an_operator(t):
    s = t.simulate("shop.star", params = {"strategy": "divides"})
    t.eq((s.outcome("web"), s.release), ("needs_operator", "needs_operator"))
    t.contains(s.reason("web"), "shop.star:5:14: floored division by zero")
    t.eq(s.running("web"), 3)

def test_a_rollback_fails_too(t):
    s = t.simulate("shop.star", crash = ["web@new", "web@old"])
    t.eq(s.outcome("web"), "rolled_back")  # start-first: the old task never stopped
    s = t.simulate("shop.star", crash = ["db@new", "db@old"])
    t.eq(s.outcome("db"), "paused")
    t.eq(s.reason("db"), "the rollback failed too: db.1 failed: exited with code 1")

def test_nodes_have_labels(t):
    s = t.simulate("shop.star", params = {"zone": "a"}, nodes = {"big": {"zone": "a"}, "small": {"zone": "b"}})
    t.eq([x.node for x in s.tasks("web")], ["big"] * 3)

def test_nodes_go_down(t):
    s = t.simulate("shop.star", crash = {"node:n1": "2s"})
    t.eq(s.release, "succeeded")
    t.true("n1" not in [x.node for x in s.tasks("web")])

def test_the_leader_dies(t):
    t.eq(t.simulate("shop.star", kill_leader_at = 3).release, "succeeded")
    t.eq(t.simulate("shop.star", kill_leader_at = "every").release, "succeeded")
    t.eq(t.simulate("shop.star", kill_leader_at = "every", crash = ["web.3@new"]).release, "rolled_back")

def test_other_stacks_have_stand_ins(t):
    s = t.simulate("guest.star", unhealthy = ["web@new"])
    t.eq((s.release, s.running("web", "old"), s.max_unavailable("web")), ("rolled_back", 1, 0))
    t.eq([e for e in s.events if "infra/" in e], [])

def test_other_stacks(t):
    t.eq(t.simulate("guest.star", others = {"infra.star": {}}).release, "succeeded")

def test_a_strategy_that_never_ends(t):
    s = t.simulate("long.star")
    t.eq((s.release, s.outcome("web")), ("needs_operator", "needs_operator"))
    t.contains(s.reason("web"), "the strategy took more than 4096 ops")

def test_a_long_strategy_that_ends(t):
    s = t.simulate("long.star", params = {"ops": 3100})
    t.eq((s.release, s.ops("web")[3100].text), ("succeeded", "event step 3099"))

def test_an_error_late_in_a_long_strategy(t):
    s = t.simulate("long.star", params = {"ops": 200, "then": "crash"}, kill_leader_at = 150)
    t.eq((s.outcome("web"), len(s.ops("web"))), ("needs_operator", 201))
    t.contains(s.reason("web"), "long.star:10:18: index 0 out of range")

# Moves and drains.

def moving(t, **more):
    return t.simulate("data.star", before = {}, nodes = 4, **more)

def test_a_move_takes_its_task_along(t):
    source = moving(t).volumes["data"][0]
    s = moving(t, move = {"data": None}, start = {"db": "4s"})
    [m] = s.moves
    t.eq((m.volumes, m.source, m.outcome, m.reason), (["data"], source, "succeeded", ""))
    t.eq(m.steps, ["check", "prepare", "copy", "stop", "last_pass", "start", "monitor"])
    t.eq(m.stopped, 4.1)
    t.ne(m.target, source)
    t.eq((s.volumes["data"], [task.node for task in s.tasks("db")]), ([m.target], [m.target]))
    t.eq((s.max_unavailable("db"), s.max_unavailable("web")), (1, 0))

def test_what_is_tied_moves_together(t):
    s = moving(t, move = {"uploads": None})
    [m] = s.moves
    t.eq(m.volumes, ["/srv/cache", "uploads"])
    t.eq([task.node for task in s.tasks("web") + s.tasks("worker")], [m.target, m.target])

def test_one_of_several_copies_moves(t):
    first, second = moving(t).volumes["queue"]
    [m] = moving(t, move = {"queue": None}).moves
    t.eq(m.outcome, "refused")
    t.contains(m.reason, "is on several nodes")
    s = moving(t, move = {"queue on " + first: None})
    t.eq(s.volumes["queue"], sorted([second, s.moves[0].target]))

def test_a_busy_volume_needs_a_longer_stop(t):
    busy = {"move": {"data": None}, "sizes": {"data": "4Gi"}, "writes": {"data": "200Mi"}}
    s = moving(t, **busy)
    t.eq((s.moves[0].outcome, s.max_unavailable("db")), ("failed", 0))
    t.contains(s.moves[0].reason, "--max-stop")
    t.eq(moving(t, max_stop = "1m", **busy).moves[0].outcome, "succeeded")

def test_a_target_that_goes_down_leaves_the_task_where_it_was(t):
    [m] = moving(t, move = {"data": None}).moves
    s = moving(t, move = {"data": m.target}, sizes = {"data": "10Gi"}, crash = {"node:" + m.target: "30s"})
    t.eq((s.moves[0].outcome, s.volumes["data"], s.running("db")), ("failed", [m.source], 1))

def test_a_drain_empties_its_node(t):
    node = moving(t).volumes["data"][0]
    s = moving(t, drain = [node], start = {"proxy": "1m"})
    t.eq([name for name, nodes in s.volumes.items() if node in nodes], [])
    for service in ["db", "web", "worker", "queue", "proxy"]:
        t.eq([task.slot for task in s.tasks(service) if task.node == node], [])
    t.eq(s.max_unavailable("proxy"), 0)

def test_a_move_survives_its_leader(t):
    t.eq(moving(t, move = {"uploads": None}, kill_leader_at = "every").moves[0].outcome, "succeeded")
    calm, killed = moving(t, move = {"data": None}), moving(t, move = {"data": None}, kill_leader_at = "stop")
    t.eq(killed.moves[0].stopped, calm.moves[0].stopped + 3)

def test_reasons_keep_their_released_wording(t):
    def play(update = "", **faults):
        return t.simulate("wording.star", params = {"update": update}, signals = [], **faults)

    t.contains(play(unhealthy = ["web@new"]).reason(), "in time: waits for its first good health check")
    t.contains(play(unhealthy = {"web@new": "3s"}).reason(), "in time: not ready: its health check fails")
    t.contains([op.reason for op in play(crash = ["web@new"]).ops("other")], "the rollout is rolled back")
    t.eq(play(start = {"seed@new": "5m"}).reason(), "seed: it took longer than its timeout of 1m0s")
    t.eq(play("gives_up").reason(), 'web: no signal "promote" within 6h0m0s')
    t.contains(play("hangs").reason("web"), "waits for an operator: orch rollout promote s/web")
    t.contains(play("bakes").reason("web"), "waits until web.1 is healthy for 2m0s")
