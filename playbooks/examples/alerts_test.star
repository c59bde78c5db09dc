"""Tests of alerts.star."""

def simulate(t, **what):
    return t.simulate("alerts.star", requests = {"web": 100}, watch = "30m", **what)

def test_a_good_release_is_quiet(t):
    t.eq(simulate(t).notifications, [])

def test_a_release_that_fails_requests_is_rolled_back(t):
    t.eq([n.type for n in simulate(t, errors = {"web@new": 0.2}).notifications], ["release.rolled_back"])

def test_errors_reach_the_chat_once(t):
    s = simulate(t, errors = {"web": 0.2})
    t.eq([(n.to, n.type) for n in s.notifications], [("chat", "alert.raised")])
    t.contains(s.notifications[0].text, "@ops shop: unwell: ")

def test_errors_of_the_payment_provider_are_not_ours(t):
    t.eq(simulate(t, errors = {"web": 0.2}, probes = {"web:unwell": [False]}).alerts("web"), {})

def test_tasks_that_fail_faster_than_they_are_replaced(t):
    t.eq(simulate(t, unhealthy = {"web@new": "30s"}).alerts("web"), {"unwell": "only 0 of 4 tasks serve"})

def test_after_a_rollback_the_old_version_is_watched(t):
    t.eq([n.type for n in simulate(t, crash = ["web@new"]).notifications], ["release.rolled_back"])
