"""A service that may sleep, with a choice of policies, for scaling_test.star."""

load("@orch//scaling.star", "by_clock", "by_cpu", "by_queue", "by_requests")

broker = service("broker", image = "broker:2", ports = [8000], replicas = autoscale(min = 0, max = 1))

def chosen(s, names):
    policies = {
        "broker": lambda: by_queue(s, probe.http(broker.url(8000) + "/n"), 250),
        "exec": lambda: by_queue(s, probe.exec(["jobs"]), 250),
        "clock": lambda: by_clock(s, {"Mon-Sun 00:00-24:00": 1}),
        "cpu": lambda: by_cpu(s, 0.5),
        "requests": lambda: by_requests(s, 70),
        "floor": lambda: (2, "two while it is awake"),
        "mean": lambda: (int(s.requests("1m") / s.count), "it divides by the count"),
    }
    return max([policies[name]() for name in names])

names = param("policies", default = "broker", doc = "separated by spaces").split()
worker = service(
    "worker",
    image = "worker:2",
    replicas = autoscale(min = 0, max = 3, policy = chosen, params = {"names": names}, down_after = "10s"),
    ports = [80],
    routes = [route("worker.test", tls = "off")] if param("route", default = True, doc = "add one") else [],
    depends_on = [ready(broker)],
)
stack("jobs", services = [broker, worker])
