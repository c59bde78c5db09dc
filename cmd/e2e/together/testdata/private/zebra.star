"""Each MARK becomes another random value, and TAG the tag of the image."""

def careful(r, token):
    r.replace(r.slots())
    healthy = r.wait_healthy(r.slots())
    if not healthy:
        r.fail(healthy.reason)
    r.check(probe.exec(["check", "--token", token, "MARK"]))
    r.check(probe.http("http://monitor.test/MARK?key=MARK"))

check = job("check", image = "tool:1", command = ["verify", "MARK"], on_demand = True)
data = volume(
    "data",
    backup = backup(
        "off",
        consistency = dump(["dump", "-pMARK"], restore = ["load", "MARK"]),
        before = ["flush", "MARK"],
        after = ["resume", "MARK"],
        verify = check,
    ),
)
share = volume("share-TAG", options = {"type": "cifs", "device": "//nas/share", "o": "user=app,password=MARK"})
db = service("db", image = "db:1", env = {"A": "MARK"}, mounts = [mount(data, "/data")], ports = [5432])
web = service(
    "web",
    image = "app:TAG",
    entrypoint = ["start", "MARK"],
    command = ["sh", "-c", "serve --key=MARK && echo done"],
    env = {"B": "MARK", "DSN": "https://MARK@sentry.test/1", "URL": "db://app:MARK@db/x", "P": param("p")},
    labels = {"l": "MARK"},
    ports = [80],
    configs = [config("settings", content = "name MARK;\nother: MARK\n")],
    mounts = [mount(share, "/share", read_only = True)],
    health = health.http("/health?key=MARK", port = 80, headers = {"X-Key": "MARK"}),
    liveness = health.cmd(["alive", "MARK"]),
    log = {"driver": "splunk", "options": {"splunk-token": "MARK"}},
    routes = [route("zebra.test", port = 80, tls = "off", headers = {"A": "MARK"}, request_headers = {"B": "MARK"})],
    alerts = [alert("up", probe.http("http://monitor.test/?key=MARK"))],
    update = rollout(strategy = careful, params = {"token": "MARK"}),
    sidecars = [sidecar("proxy", image = "proxy:1", command = ["proxy", "MARK"], env = {"C": "MARK"})],
)
stack("zebra", services = [db, web], jobs = [check], labels = {"l": "MARK"})
