"""Blue-green deployment: switch all traffic when you promote.

    orch deploy playbooks/examples/blue_green.star                       # then open http://127.0.0.1:8082
    orch deploy playbooks/examples/blue_green.star --set version=1.31    # waits for a promotion
    orch rollout promote blue-green/web    # in another terminal; use abort to keep the old version
"""

version = param("version", default = "1.30", doc = "version of nginx")

# A strategy is a function that performs the rollout: `orch doc r` explains r and its functions.
def blue_green(r, keep_blue = "5m"):
    """Blue is the old version, green the new one."""
    r.traffic(new = 0)  # green receives no requests until it is promoted
    green = r.surge("green", "100%")
    if not green.ok or not r.wait_healthy("green").ok:
        return r.fail("rollback", "green is not healthy")
    if not r.wait_signal("promote", timeout = "1h").ok:
        return r.fail("rollback", "nobody promoted green within an hour")
    r.traffic(new = 100)

    # Blue keeps running: until it stops, a rollback only has to switch the traffic.
    r.pause(keep_blue)
    if not r.adopt("green").ok:
        return r.fail("rollback", "green can't replace blue")
    return r.succeed()

web = service(
    "web",
    image = "nginx:" + version,
    replicas = 3,
    ports = [port(80, publish = 8082, protocol = "http")],
    health = health.http("/", port = 80),
    update = rollout(strategy = blue_green, params = {"keep_blue": "2m"}),
)

stack("blue-green", services = [web])
