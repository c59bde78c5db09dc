"""Tests of wordpress.star, which need no cluster: `orch test playbooks/examples`."""

def test_everything_is_backed_up(t):
    p = t.plan("wordpress.star")
    t.eq(p.warnings, [])
    t.eq([(v.name, v.backup.consistency) for v in p.volumes], [("db-data", "dump"), ("files", "live")])

def test_a_real_domain_gets_a_public_certificate(t):
    p = t.plan("wordpress.star", params = {"domain": "blog.example.com", "backups": ""})
    t.eq([(r.host, r.tls) for r in p.service("web").routes], [("blog.example.com", "acme")])
