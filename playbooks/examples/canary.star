"""Canary deployment: try a new version on a few tasks first.

    orch deploy playbooks/examples/canary.star                       # then open http://127.0.0.1:8081
    orch deploy playbooks/examples/canary.star --set version=1.31    # tries 1.31 with one task first
    orch rollout watch canary/web

The cluster counts the requests to published ports itself, so you need no monitoring system.
You do need traffic: a canary that receives too few requests fails, and is rolled back.
"""

load("@orch//rollout.star", "canary")

version = param("version", default = "1.30", doc = "version of nginx")

# A strategy is a function that performs the rollout: `orch doc r` explains how to write one.
# This one delegates to the library's canary strategy: `orch doc canary`.
def judged_by_traffic(r, max_errors):
    """Updates one task in five, then the others if enough of its requests succeed."""
    return canary(
        r,
        count = "20%",
        bake = "30s",
        check = probe.traffic("error_rate", below = max_errors, least = 10),
        parallelism = 2,
    )

web = service(
    "web",
    image = "nginx:" + version,
    replicas = 5,
    ports = [port(80, publish = 8081, protocol = "http")],
    health = health.http("/", port = 80),
    update = rollout(strategy = judged_by_traffic, params = {"max_errors": 0.01}),
)

stack("canary", services = [web])
