"""A stack whose features are switched on by name."""

load("@orch//rollout.star", "canary")

name = param("name", doc = "The stack's name.")
features = param("features", doc = "Words that are separated by spaces.").split()

def _on(feature, value, otherwise = None):
    return value if feature in features else otherwise

def _value(key, default = None):
    return ([f.split("=")[1] for f in features if f.startswith(key + "=")] + [default])[0]

image = _on("registry", "127.0.0.1:5000/", "") + "app:" + _value("tag", "1")
size = resources(memory = _on("large", "2Gi", "64Mi"), memory_limit = "2Gi")
data = volume(
    _value("volume", "data").replace("N", task.slot),
    backup = _on("backup", backup("off", every = "6h"), _on("daily", None, False)),
    renamed_from = _on("renamed", "data"),
    copies = _on("per-node", "per_node"),
)
uploads = volume(
    _on("per-slot-uploads", "uploads-" + task.slot, "uploads"),
    renamed_from = _on("per-slot-uploads", "uploads"),
    shared = "shared" in features,
    copies = _on("per-slot-uploads", None, _value("copies")),
    backup = _on("backup", backup("off", every = "6h"), _on("daily", None, False)),
)
shared = [network("backbone", shared = True)] if name == "shop" else []
needs_shop = "needs-shop" in features and name != "shop"

db = service(
    "db",
    image = _on("upgrade", image, "db:1"),
    replicas = _on("db-sleeps", autoscale(min = 0, max = 1), 1),
    networks = [network("default")] + shared,
    ports = [5432],
    health = health.tcp(5432),
    resources = size,
    mounts = [mount(data, "/data")] + _on("bind", [bind("/etc/node", "/node", read_only = True)], []),
    secrets = [secret("password", generate = 16)],
    routes = [route("db.%s.test" % name, tls = "off")],
)
log = volume(
    "log",
    backup = backup("off", every = "1h", consistency = "live"),
    history = history(of = data, spans = ["spans"], replay = ["replay"]),
)
archive = service(
    "archive",
    image = "db:1",
    resources = resources(memory_limit = "64Mi"),
    mounts = [mount(log, "/log")],
)
database = [db] + _on("backup", _on("history", [archive], []), [])
migrate = job("migrate", image = image, depends_on = _on("db", [ready(db)], []))
report = job(
    "report",
    image = image,
    schedule = "0 3 * * *",
    mounts = _on("db", [mount(data, "/data", read_only = True)], []),
)
key = secret("key", external = True)
web = service(
    "web",
    image = image,
    replicas = _on("sleeps", autoscale(min = 0, max = 3, requests = 10), 2),
    ports = [port(80, publish = int(_value("port")) if _value("port") else None)],
    health = health.tcp(80),
    resources = size,
    constraints = _on("ssd", ["node.labels.disk == ssd"], []),
    secrets = _on("key", _on("key-in-env", [], [key]), []),
    env = _on("key", _on("key-in-env", {"DSN": "db://app:%s@db" % key.url_value}, {}), {}),
    routes = [route(_value("host", name) + ".test", tls = "off", take_over = _value("take-over"))],
    depends_on = _on("db", [ready(db)], []) + ([ready(external("shop/db"))] if needs_shop else []),
    networks = [network("default")] + ([network("shop/backbone", external = True)] if needs_shop else []),
    mounts = _on("uploads", [mount(uploads, "/uploads")], []),
    near = _on("db", _on("near", db)),
    update = rollout(
        before = _on("migrate", [migrate], []),
        snapshot = _on("db", _on("snapshot", [data], []), []),
        on_failure = _on("pauses", "pause", "rollback"),
        **_on("canary", dict(strategy = canary, params = {"promote": True}), {})
    ),
)
copy = volume("member-" + task.slot, replica = True, backup = _on("backup", backup("off", every = "6h")))
members = service(
    "member",
    image = _on("upgrade", image, "db:1"),
    replicas = 3,
    health = health.tcp(5432),
    resources = resources(memory_limit = "64Mi"),
    mounts = [mount(copy, "/data")],
    update = rollout(min_available = 2),
)
monitor = service(
    "monitor",
    image = image,
    mode = "global",
    resources = resources(memory_limit = "64Mi"),
    mounts = _on("global-data", [mount(volume("metrics"), "/data")], []),
)

stack(
    name,
    services = [web] + _on("db", database, []) + _on("global", [monitor], []) + _on("members", [members], []),
    jobs = _on("report", [report], []) + _on("migrate", [migrate], []),
    ttl = _on("ttl", "24h"),
)
