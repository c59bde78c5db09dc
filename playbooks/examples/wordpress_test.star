"""Tests of wordpress.star, which need no cluster: `orch test playbooks/examples`."""

def test_everything_is_backed_up(t):
    p = t.plan("wordpress.star")
    t.eq(p.warnings, [])
    t.eq([(v.name, v.backup.consistency) for v in p.volumes], [("db-data", "dump"), ("files", "live")])

def test_a_real_domain_gets_a_public_certificate(t):
    p = t.plan("wordpress.star", params = {"domain": "blog.example.com", "backups": ""})
    t.eq([(r.host, r.tls) for r in p.service("web").routes], [("blog.example.com", "acme")])

def test_an_update_runs_beside_the_files_without_downtime(t):
    s = t.simulate("wordpress.star", params = {"backups": ""}, requests = {"web": 1})
    t.eq((s.outcome("web"), s.max_unavailable("web")), ("succeeded", 0))
    t.eq([task.node for task in s.tasks("web")], s.volumes["files"])

def test_all_data_is_on_one_node(t):
    s = t.simulate("wordpress.star", params = {"backups": ""}, requests = {"web": 1})
    t.eq(s.volumes["files"], s.volumes["db-data"])

def test_a_version_that_fails_its_visitors_is_rolled_back(t):
    s = t.simulate("wordpress.star", params = {"backups": ""}, requests = {"web": 10}, errors = {"web@new": 1})
    t.eq(s.outcome("web"), "rolled_back")
