"""Services and a job to simulate releases of."""

def divides(r):
    r.replace(r.slots())
    return 1 // 0

def unsure(r):
    r.replace(r.slots())
    if not r.wait_healthy(r.slots()).ok:
        # it was tried
        r.event("sick")
        return r.fail("pause", "sick")
    for _ in range(r.replicas):
        r.pause("1s")
    return r.succeed()

def unused(r):
    return r.succeed()

image = param("image", default = "db:2", doc = "of db")
zone = param("zone", default = "", doc = "where web has to be")
strategies = {"divides": divides, "unsure": unsure, "unused": unused}
strategy = strategies.get(param("strategy", default = "", doc = "of web"))
extra = param("extra", default = False, doc = "with a cache")
on_failure = param("on_failure", default = "rollback", doc = "of the stack")

db = service("db", image = image, update = rollout(order = "stop-first", monitor = "1s"))
migrate = job("migrate", image = "migrate:2", on_demand = True)
seed = job("seed", image = "seed:2", depends_on = [started(db)])
web = service(
    "web",
    image = "web:2",
    ports = [80],
    replicas = param("replicas", default = 3, doc = "of web"),
    constraints = ["node.labels.zone == " + zone] if zone else [],
    depends_on = [ready(db)],
    update = rollout(strategy = strategy) if strategy else rollout(monitor = "5s", before = [migrate]),
)
cache = service("cache", command = ["cache"], runtime = "process")
stack("shop", services = [db, web] + ([cache] if extra else []), jobs = [migrate, seed], on_failure = on_failure)
