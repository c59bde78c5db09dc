"""The stacks of TestPresets."""

load("@orch//database.star", "postgres_check", "postgres_dump", "redis_check", "redis_save")

name = param("name", default = "", doc = "of the stack")
path = param("path", default = "/var/lib/postgresql", doc = "of the mount")
folder = param("folder", default = "", doc = "PGDATA")
password = param("password", default = "first", doc = "of the superuser")

_INIT = """CREATE ROLE web; CREATE TABLE orders AS SELECT 1 AS id; GRANT SELECT ON orders TO web;"""

# The temporary server runs until the test lets it end.
_HOLD = """until [ -n "$ORCH_BACKUP_DATA" ] || [ -e /tmp/go ]; do sleep 0.1; done"""

def _init(file, content):
    return config(file, content = content, path = "/docker-entrypoint-initdb.d/" + file)

def _db(image, how, **settings):
    data = volume("data", backup = backup("disk", **how))
    return service(
        "db",
        image = image,
        mounts = [mount(data, path)],
        keep_image_volumes = False,
        update = rollout(monitor = "0s"),
        **settings
    )

def _v18():
    values = {"USER": "admin", "PASSWORD": password, "DB": "shop", "INITDB_ARGS": "--auth=scram-sha-256"}
    check = postgres_check("layout:18", "SELECT count(*) FROM orders", "shop")
    return _db(
        "layout:18",
        {"consistency": postgres_dump(), "verify": check},
        env = {"POSTGRES_%s_FILE" % key: "/etc/" + key for key in values},
        configs = [config(key.lower(), content = values[key] + "\n", path = "/etc/" + key) for key in values] +
                  [_init("hold.sh", _HOLD), _init("init.sql", _INIT)],
    )

def _v17():
    return _db(
        "layout:17",
        {"consistency": "pause" if name == "files" else postgres_dump()},
        env = dict({"PGDATA": folder} if folder else {}, POSTGRES_PASSWORD = password),
        configs = [_init("init.sql", _INIT)],
        health = health.tcp(5432),
    )

def _redis():
    how = {"before": redis_save(), "verify": redis_check("layout:redis", ["GET", "answer"])}
    return _db("layout:redis", how, health = health.tcp(6379))

stack(name, services = [{"v18": _v18, "redis": _redis}.get(name, _v17)()])
