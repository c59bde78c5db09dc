"""One stack for each customer, all from one playbook.

    orch deploy playbooks/examples/instances.star --set customer=acme --set publish=8091
    orch deploy playbooks/examples/instances.star --set customer=globex --set publish=8092 --set verbose=true
    orch stack rm shop-acme    # removes one instance; the others stay

Services, networks, volumes, secrets and configs belong to their stack, so their names may be the same in all
instances. Published ports must be unique in the cluster: `orch plan` rejects a port that another stack uses.
"""

customer = param("customer", default = "acme", pattern = "[a-z][a-z0-9]*", doc = "whose shop it is")
publish = param("publish", default = 8091, min = 1024, max = 65535, doc = "port of the shop; each needs its own")
verbose = param("verbose", default = False, doc = "add a web server that logs everything")
limits = param(
    "limits",
    default = {},
    keys = {"cpus": "float", "memory": "string"},
    doc = "resources of a web server",
)

web = service(
    "web",
    image = "nginx:1.30",
    replicas = 2,
    ports = [port(80, publish = publish, protocol = "http")],
    env = {"CUSTOMER": customer, "SERVER": task.node + "." + task.slot},
    health = health.http("/", port = 80),
    resources = resources(cpus = limits.get("cpus"), memory_limit = limits.get("memory", "256Mi")),
)

# The same service with a few changes.
logging = web.with_(
    name = "web-logging",
    command = ["nginx-debug", "-g", "daemon off;"],
    replicas = 1,
    ports = [],
    env = web.env | {"LOG_LEVEL": "debug"},
)

stack("shop-" + customer, services = [web, logging if verbose else None])
