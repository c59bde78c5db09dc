"""A service for any strategy of the library: rollout_test.star simulates them."""

load(
    "@orch//rollout.star",
    "all_at_once",
    "blue_green",
    "canary",
    "one_zone_at_a_time",
    "progressive",
    "rings",
    "rolling",
)

healthy = probe.http("http://shop.example.com/errors")

def checked_canary(r, **how):
    return canary(r, check = healthy, **how)

def checked_progressive(r, **how):
    return progressive(r, check = healthy, **how)

def checked_zones(r, **how):
    return one_zone_at_a_time(r, check = healthy, **how)

def checked_rings(r, **how):
    return rings(r, check = healthy, **how)

strategies = dict(
    rolling = rolling,
    canary = canary,
    checked_canary = checked_canary,
    blue_green = blue_green,
    progressive = progressive,
    checked_progressive = checked_progressive,
    one_zone_at_a_time = one_zone_at_a_time,
    checked_zones = checked_zones,
    rings = rings,
    checked_rings = checked_rings,
    all_at_once = all_at_once,
)

mode = param("mode", default = "replicated", doc = "replicated or global")
replicas = param("replicas", default = 4, doc = "number of tasks, if it is replicated")
roles = param("roles", default = False, doc = "whether the service has a single role")
strategy = param("strategy", default = "rolling", choices = strategies.keys(), doc = "name of the strategy")

web = service(
    "web",
    image = "web:2",
    mode = mode,
    replicas = replicas if mode == "replicated" else None,
    roles = {"primary": role(health.tcp(80), single = True)} if roles else {},
    spread = ["node.labels.zone"],
    update = rollout(
        strategy = strategies[strategy],
        params = param("how", default = {}, doc = "params of the strategy"),
        order = param("order", default = "start-first", doc = "order, if the strategy has none"),
        max_surge = param("max_surge", default = "100%", doc = "maximum number of additional tasks"),
        deadline = param("deadline", default = "24h", doc = "how long the rollout may take"),
    ),
)
stack("shop", services = [web])
