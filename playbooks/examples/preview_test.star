"""Tests of preview.star."""

def test_each_pull_request_has_a_stack_and_a_hostname(t):
    plan = t.plan("preview.star", params = {"pr": 12})
    t.eq((plan.name, plan.service("web").routes[0].host), ("shop-pr-12", "pr-12.preview.example.com"))

def test_only_previews_expire(t):
    t.ne(t.plan("preview.star", params = {"pr": 12}).ttl, None)
    t.eq(t.plan("preview.star").ttl, None)

def test_the_wildcard_is_shared_with_previews(t):
    wildcard = t.plan("preview.star").service("web").routes[0]
    t.eq((wildcard.host, wildcard.share_with), ("*.preview.example.com", ["shop-pr-*"]))

def test_an_update_runs_beside_the_uploads_without_downtime(t):
    t.eq(t.plan("preview.star", params = {"pr": 12}).warnings, [])
    s = t.simulate("preview.star", params = {"pr": 12})
    t.eq((s.outcome("web"), s.max_unavailable("web")), ("succeeded", 0))
    t.eq([task.node for task in s.tasks("web")], s.volumes["uploads"])

def test_a_version_that_fails_its_visitors_is_rolled_back(t):
    s = t.simulate("preview.star", params = {"pr": 12}, requests = {"web": 10}, errors = {"web@new": 1})
    t.eq(s.outcome("web"), "rolled_back")
