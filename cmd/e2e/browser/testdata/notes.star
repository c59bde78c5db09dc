"""Two services that fail without their database, which runs on the node that is going to be lost."""

tag = param("tag", default = "1.4.2", doc = "Version of the web server; others need a node with the label gpu=yes.")

def client(name, needs, image, constraints = []):
    return service(
        name,
        image = image,
        pull = "never",
        replicas = 2,
        health = health.cmd(["/testserver", "get", "http://db:8888/health"], interval = "2s", timeout = "20s"),
        depends_on = [ready(needs)],
        constraints = ["node.labels.doomed != yes"] + constraints,
        drain = "0s",
        update = rollout(monitor = "0s"),
    )

db = service(
    "db",
    image = "acme/db:3.1",
    pull = "never",
    env = {"GRACE": "1h"},  # a restore waits for it to stop, until the test kills it
    stop_grace = "10m",
    drain = "0s",
    mounts = [mount(volume("data", backup = backup("disk", consistency = "live")), "/data")],
    constraints = ["node.labels.doomed == yes"],
    update = rollout(monitor = "0s"),
)

api = client("api", db, "acme/web:1.4.2")
web = client("web", api, "acme/web:" + tag, [] if tag == "1.4.2" else ["node.labels.gpu == yes"])

stack("notes", services = [db, api, web])
