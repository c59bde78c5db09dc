"""Tests of t.simulate with refresh()."""

DAY = 24 * 3600

def test_a_bad_image_is_rolled_back_once(t):
    s = t.simulate("refresh.star", pushes = {"web": {"1h": "bad", "7d": "good"}}, watch = "14d")
    t.eq([(r.at // DAY, r.services, r.outcome) for r in s.refreshes], [
        (1, ["web"], "rolled_back"),
        (8, ["web"], "succeeded"),
    ])
    t.eq((s.max_unavailable("web"), s.running("web"), s.not_refreshed("web")), (0, 2, ""))

    # These are still about the release that came first.
    t.eq((s.release, s.outcome("web")), ("succeeded", "succeeded"))

def test_the_last_image_is_bad(t):
    s = t.simulate("refresh.star", pushes = {"web": {"1h": "bad"}}, watch = "7d", kill_leader_at = "every")
    t.eq(len(s.refreshes), 1)
    t.contains(s.not_refreshed("web"), "orch stack refresh shop web")

def test_a_database_is_backed_up_first(t):
    s = t.simulate("refresh.star", pushes = {"db": {"1h": "good"}}, watch = "3d")
    t.eq([(r.backups, r.outcome) for r in s.refreshes], [(["db-data-1"], "succeeded")])

def test_a_volume_without_backups_holds_its_service_back(t):
    s = t.simulate("refresh.star", {"uploads": True}, pushes = {"web": {"1h": "good"}}, watch = "3d")
    t.eq(s.refreshes, [])
    t.contains(s.not_refreshed("web"), 'volume "uploads" has no backups')

def test_without_a_policy(t):
    s = t.simulate("refresh.star", {"automatic": False}, pushes = {"web": {"1h": "good"}}, watch = "3d")
    t.eq((s.refreshes, s.not_refreshed("web")), ([], "no service with this image has refresh()"))

def test_mistakes(t):
    def push(pushes, **more):
        return lambda: t.simulate("refresh.star", pushes = pushes, **more)

    t.fails(push({"wep": {"1h": "good"}}, watch = "2d"), 'did you mean "web"')
    t.fails(push({"web": "1h"}, watch = "2d"), 'must give "web" a dict such as')
    t.fails(push({"web": {"soon": "good"}}, watch = "2d"), 'must give "web" times such as "1h"')
    t.fails(push({"web": {"1h": "fine"}}, watch = "2d"), 'must call an image "good" or "bad"')
    t.fails(push({"web": {"1h": "good"}}), "watch must be longer")
