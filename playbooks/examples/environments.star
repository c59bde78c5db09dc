"""Staging and production of one stack, from one playbook.

    orch deploy playbooks/examples/environments.star    # staging
    orch deploy playbooks/examples/environments.star --set environment=production
    orch params playbooks/examples/environments.star    # all parameters

Both can run in the same cluster, because each is a separate stack.
"""

environment = param(
    "environment",
    default = "staging",
    choices = ["staging", "production"],
    doc = "which environment to deploy",
)
version = param("version", default = "1.30", doc = "version of nginx")

# Everything that differs between the environments is here.
settings = {
    "staging": struct(replicas = 1, port = 8084, memory = "128Mi", monitor = "10s"),
    "production": struct(replicas = 3, port = 8083, memory = "512Mi", monitor = "1m"),
}[environment]

web = service(
    "web",
    image = "nginx:" + version,
    replicas = settings.replicas,
    ports = [port(80, publish = settings.port, protocol = "http")],
    env = {"ENVIRONMENT": environment},
    health = health.http("/", port = 80),
    resources = resources(memory = settings.memory, memory_limit = settings.memory),
    update = rollout(monitor = settings.monitor),
)

stack("shop-" + environment, services = [web])
