"""A shop whose next version waits as a canary."""

load("@orch//rollout.star", "canary")

def common(image):
    return {"image": image, "pull": "never", "stop_grace": "1s"}

tag = param("tag", default = "1.4.2", doc = "Version of the web server.")
password = secret("db-password", generate = 24)

db = service(
    "db",
    secrets = [password],
    mounts = [mount(volume("data", backup = backup("disk", consistency = "live")), "/data")],
    constraints = ["node.labels.doomed != yes"],
    update = rollout(monitor = "0s"),
    **common("acme/db:3.1")
)

web = service(
    "web",
    replicas = 3,
    env = {"LOG_LEVEL": "info", "DB_PASSWORD": password},
    secrets = [password],
    ports = [port(8888, publish = 9095, protocol = "http")],
    routes = [route("shop.test", tls = "internal")],
    health = health.http("/health", port = 8888, interval = "1s"),
    depends_on = [ready(db)],
    drain = "0s",
    reschedule_after = "1h",
    update = rollout(strategy = canary, params = {"bake": "1s", "monitor": "0s", "promote": True}),
    **common("acme/web:" + tag)
)

report = job("report", command = ["echo", "sent 42 invoices"], schedule = "0 3 * * *", **common("acme/db:3.1"))

stack("shop", services = [db, web], jobs = [report])
