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

def test_each_database_has_an_owner_and_a_password(t):
    db = postgres("db", 17, instances = 3, user = "wiki", databases = ["shop", "wiki"])
    shop = db.databases["shop"]
    t.eq(shop.url, "postgresql://shop:%s@primary.db:5432/shop?sslmode=disable" % shop.password.url_value)
    t.eq((shop.user, shop.database, shop.host, shop.port), ("shop", "shop", "primary.db", 5432))
    t.eq(db.databases["wiki"].user, "wiki_owner")  # the superuser has the plain name
    p = plan(t, databases = "wiki my_shop")
    t.eq(p.warnings, [])
    t.eq(sorted([s.name for s in p.secrets]), ["db-my_shop-password", "db-password", "db-wiki-password"])
    t.true("my_shop" in p.service("db-check").entrypoint[-1])

def test_the_order_of_names_changes_nothing(t):
    one, other = [postgres("db", 17, databases = x, extensions = x).service for x in (["a", "b"], ["b", "a"])]
    t.eq((one.env, one.image.args), (other.env, other.image.args))

def test_extensions_are_packages_on_the_image(t):
    for instances, target in [(1, "single"), (3, "member")]:
        db = postgres("db", 17, instances = instances, extensions = ["postgis", "pgvector", "pg_partman"])
        t.eq(db.image.target, target)
        t.eq(db.image.args["EXTENSIONS"], "pg_partman:partman postgis:postgis-3 vector:pgvector")
        t.eq(plan(t, instances = instances, extensions = "pgvector").warnings, [])

def test_shared_memory_suits_pgvector(t):
    size = lambda **arguments: postgres("db", 17, **arguments).service.shm_size
    t.eq((size(settings = {"maintenance_work_mem": "4GB"}), size(shm_size = "2Gi")), ("256Mi", "2Gi"))
    for memory, want in [(None, "1280Mi"), ("4GB", "4352Mi"), ("1.5 GB", "1792Mi"), (2097152, "2304Mi")]:
        t.eq(size(extensions = ["pgvector"], settings = {"maintenance_work_mem": memory}), want)

def test_the_health_check_can_be_set(t):
    db = postgres("db", 17, health = health.tcp(5432)).service
    t.eq((db.health.port, db.liveness.command[1]), (5432, "/opt/orch/check.sh"))
    patient = health.http("/ready", port = 8009, retries = 9)
    t.eq(postgres("db", 17, instances = 3, health = patient).service.health.retries, 9)

def test_mistakes_name_the_way_out(t):
    for arguments, message in [
        ({"name": 1}, "name must be a string"),
        ({"version": "17.6"}, "add image ="),
        ({"instances": 2}, "must be 1 or 3"),
        ({"backup": "offsite"}, "backup must be a value such as"),
        ({"backup": backup("offsite", consistency = "live")}, "always dumps"),
        ({"password": "hunter2"}, "password must be a secret"),
        ({"image": build(".")}, "must be the name of an image"),
        ({"image": build("."), "instances": 1, "extensions": ["postgis"]}, "must be the name of an image"),
        ({"image": "timescale/timescaledb-ha:pg17"}, "only works with instances = 1"),
        ({"databases": "shop"}, "must be a list"),
        ({"databases": ["my shop"]}, "only have a-z"),
        ({"databases": ["postgres"]}, "reserved name"),
        ({"databases": ["shop", "shop"]}, "remove or rename one"),
        ({"extensions": "postgis"}, "must be a list"),
        ({"extensions": ["a;b"]}, "not the name of an extension"),
        ({"health": "pg_isready"}, "must be a check"),
        ({"health": health.tcp(5432)}, "only change its timing"),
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
