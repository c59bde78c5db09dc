"""Tests of @orch//database.star. Its strategies run on simulated clusters; see rollout_test.star."""

load("@orch//database.star", "redis_check")

def play(t, **more):
    return t.simulate("testdata/database.star", **more)

def steps(s, service):
    """What a rollout ran and replaced, in order."""
    return [
        op.text if op.kind == "run" else " ".join(op.slots)
        for op in s.ops(service)
        if op.kind in ("run", "replace") and not op.engine
    ]

# expand_contract: a schema for both versions, until the old one is gone.

def test_expand_contract_removes_what_is_old_last(t):
    s = play(t)
    t.eq((s.outcome("web"), s.reason("web")), ("succeeded", ""))
    t.eq(steps(s, "web"), ["run expand", "web.1", "web.2", "run verify", "run contract"])

def test_expand_contract_contracts_nothing_that_is_needed(t):
    s = play(t, crash = ["expand@new"])
    t.eq((s.outcome("web"), s.running("web", "old")), ("rolled_back", 2))
    t.eq(steps(s, "web"), ["run expand"])
    s = play(t, crash = ["web.2@new"])
    t.eq((s.outcome("web"), s.running("web", "old")), ("rolled_back", 2))
    t.eq(steps(s, "web"), ["run expand", "web.1", "web.2"])
    s = play(t, crash = ["verify@new"])
    t.eq((s.outcome("web"), s.running("web", "old")), ("rolled_back", 2))
    t.eq(steps(s, "web"), ["run expand", "web.1", "web.2", "run verify"])

def test_expand_contract_never_returns_to_a_version_without_its_schema(t):
    s = play(t, crash = ["contract@new"])
    t.eq((s.outcome("web"), s.running("web", "new")), ("paused", 2))
    t.contains(s.reason("web"), 'job "contract" failed')

def test_expand_contract_waits_for_an_operator(t):
    how = {"expand": "expand", "contract": "contract", "promote": True}
    s = play(t, params = {"how": how}, signals = [])
    t.eq(s.outcome("web"), "rolled_back")
    t.eq(steps(s, "web"), ["run expand", "web.1", "web.2"])

# primary_last: replicas first.

def test_primary_comes_last(t):
    s = play(t)
    t.eq((s.outcome("db"), s.reason("db")), ("succeeded", ""))
    t.eq(steps(s, "db"), ["run switchback", "db.2", "db.3", "run switchover", "db.1", "run switchback"])
    t.eq((s.max_unavailable("db"), s.max_surge("db")), (1, 0))

def test_primary_may_have_another_slot(t):
    s = play(t, params = {"primary": 3})
    t.eq(steps(s, "db"), ["run switchback", "db.1", "db.2", "run switchover", "db.3", "run switchback"])
    s = play(t, params = {"primary": 4})
    t.eq((s.outcome("db"), s.reason("db")), ("rolled_back", "there is no slot db.4 to be the primary"))

def test_primary_isnt_touched_if_a_replica_fails(t):
    s = play(t, crash = ["db.3@new"])
    t.eq((s.outcome("db"), s.running("db", "old")), ("rolled_back", 3))
    t.eq(steps(s, "db"), ["run switchback", "db.2", "db.3"])

def test_primary_that_fails_stays_a_replica(t):
    s = play(t, crash = ["db.1@new"])
    t.eq((s.outcome("db"), s.running("db", "new")), ("paused", 2))
    t.eq(steps(s, "db")[-2:], ["run switchover", "db.1"])
    s = play(t, crash = ["switchover@new"])
    t.eq((s.outcome("db"), s.running("db", "old")), ("paused", 1))

def test_databases_survive_their_leaders(t):
    s = play(t, kill_leader_at = "every")
    t.eq(s.release, "succeeded")

# Backups. The scripts backup_postgres and backup_redis in cmd/e2e/backup run them with the real servers.

def test_a_check_replaces_the_entrypoint_of_its_image(t):
    check = t.plan("testdata/backups.star").service("check-postgres")
    t.eq((check.image, check.user, check.entrypoint[:2]), ("postgres:17", "postgres", ["sh", "-c"]))

def test_parameters_stay_text(t):
    plan = t.plan("testdata/backups.star")
    t.eq(plan.service("keys-ok").command[3:], ["sh", "db", "all.rdb", "GET", "$(x)"])
    database, block = plan.service("check-postgres").entrypoint[4:]
    t.eq(database, "shop")
    t.contains(block, r"EXECUTE E''SELECT ''''a\\\\b''''\\nFROM t'' INTO")

def test_a_query_of_redis_is_a_list(t):
    t.fails(lambda: redis_check("redis:8", "DBSIZE"), "list of words")
