"""Tests of tick.star, which need no cluster: `orch test playbooks/`."""

def test_official_images_by_default(t):
    plan = t.plan("tick.star")
    t.eq(plan.service("influxdb").image, "influxdb:1.13")
    t.eq(plan.service("telegraf").image, "telegraf:1.39")
    t.eq(plan.service("dashboard").image, "chronograf:1.11")

def test_dashboards_are_in_a_volume(t):
    plan = t.plan("tick.star")
    t.eq([m.target for m in plan.service("dashboard").mounts], ["/var/lib/chronograf"])
    t.eq(plan.warnings, [])

def test_images_are_params(t):
    plan = t.plan("tick.star", params = {"influxdb_image": "influxdb:1.13.2"})
    t.eq(plan.service("influxdb").image, "influxdb:1.13.2")
    t.eq(plan.service("telegraf").image, "telegraf:1.39")

def test_processes_need_no_image(t):
    plan = t.plan("tick.star", params = {"runtime": "process"})
    for name in ["influxdb", "telegraf", "dashboard"]:
        t.true(not plan.service(name).image)

def test_unknown_runtime_is_refused(t):
    t.fails(lambda: t.plan("tick.star", params = {"runtime": "podman"}), "podman.* is not one of")
