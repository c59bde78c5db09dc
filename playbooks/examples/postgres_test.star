"""Tests of postgres.star, which need no cluster: `orch test playbooks/examples`."""

def test_web_connects_to_the_primary(t):
    t.true("@primary.db:5432/" in t.plan("postgres.star").service("web").env["DATABASE_URL"])

def test_an_update_stops_one_server_at_a_time(t):
    s = t.simulate("postgres.star")
    t.eq(s.release, "succeeded")
    t.eq(s.max_unavailable("db"), 1)
