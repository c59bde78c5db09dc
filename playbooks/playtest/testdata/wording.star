"""Releases that hang or time out."""

def hangs(r):
    r.wait_signal("promote")
    return r.succeed()

def gives_up(r):
    return r.fail("rollback", r.wait_signal("promote", timeout = "6h").reason)

updates = {
    "": rollout(),
    "hangs": rollout(strategy = hangs),
    "gives_up": rollout(strategy = gives_up),
    "bakes": rollout(parallelism = 1, monitor = "2m", deadline = "1m"),
}
web = service("web", image = "web:2", replicas = 2, update = updates[param("update", default = "", doc = "of web")])
seed = job("seed", image = "seed:2", timeout = "1m", depends_on = [ready(web)])
api = service("api", image = "api:2", depends_on = [ready(web)])
stack("s", services = [web, api, service("other", image = "other:2")], jobs = [seed])
