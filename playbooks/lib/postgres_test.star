"""Tests of @orch//postgres.star. The tests in cmd/e2e/hosts run it."""

load("@orch//postgres.star", "postgres")

def plan(t, **params):
    return t.plan("testdata/postgres.star", params = params)

def test_one_instance_is_the_official_image(t):
    p = plan(t)
    t.eq(p.warnings, [])
    t.eq(p.service("db").image, "postgres:17")
    t.eq(p.service("db").entrypoint[2:], ["-c", "jit=off", "-c", "max_connections=50", "-c", "work_mem=4MB"])
    t.eq([(v.name, v.backup.consistency, v.backup.verify) for v in p.volumes], [("db-data-1", "dump", "db-check")])

def test_the_mount_suits_the_version(t):
    for version, folder in [(17, "/var/lib/postgresql/data"), (18, "/var/lib/postgresql")]:
        db = plan(t, version = version).service("db")
        t.eq(([m.target for m in db.mounts], db.env["PGDATA"]), ([folder], folder + "/pgdata"))

def test_clients_cannot_reach_etcd(t):
    p = plan(t, instances = 3)
    t.eq(p.warnings, [])
    networks = lambda name: sorted(p.service(name).networks)
    t.eq((networks("db"), networks("db-etcd")), (["db-etcd", "default"], ["db-etcd"]))
    t.true([n.internal for n in p.networks if n.name == "db-etcd"][0])

def test_three_instances_keep_a_majority(t):
    p = plan(t, instances = 3)
    for name in ["db", "db-etcd"]:
        t.eq((p.service(name).replicas, p.service(name).max_per_node), (3, 1))
    t.eq([v.replica for v in p.volumes], [True, True])
    t.eq([s.name for s in p.secrets if s.fixed], ["db-replication"])

def test_the_url_leads_to_the_primary(t):
    db = postgres("db", 17, instances = 3, user = "a@b", database = "é /")
    t.eq(db.url, "postgres://a%%40b:%s@primary.db:5432/%%C3%%A9%%20%%2F" % db.password.url_value)
    t.eq(postgres("db", 17).host, "db")

def test_settings_stay_text(t):
    text = "'; $(x) \"#: {"
    t.eq(plan(t, work_mem = text).service("db").entrypoint[-1], "work_mem=" + text)
    t.eq(json.decode(plan(t, work_mem = text, instances = 3).service("db").env["ORCH_PG_SETTINGS"])["work_mem"], text)

def test_mistakes_name_the_way_out(t):
    for arguments, message in [
        ({"name": 1}, "name must be a string"),
        ({"version": "17.6"}, "add image ="),
        ({"instances": 2}, "must be 1 or 3"),
        ({"backup": "offsite"}, "backup must be a value such as"),
        ({"backup": backup("offsite", consistency = "live")}, "always dumps"),
        ({"password": "hunter2"}, "password must be a secret"),
        ({"image": build(".")}, "must be the name of an image"),
        ({"user": ""}, "1 to 63 bytes"),
        ({"database": "a'b"}, "contain quotes"),
        ({"user": "orch_patroni"}, "reserved name"),
        ({"settings": ["jit=off"]}, "must be a dict"),
        ({"settings": {"a b": 1}}, "not the name of a setting"),
        ({"settings": {"Port": 1}}, "manages the setting port"),
        ({"settings": {"work_mem": "1\nport = 1"}}, "one line of text"),
        ({"settings": {"synchronous_commit": False}}, "must be on or remote_apply"),
        ({"settings": {"max_connections": 10}}, "from 25 on"),
    ]:
        t.fails(lambda: postgres(**({"name": "db", "version": 17, "instances": 3} | arguments)), message)
