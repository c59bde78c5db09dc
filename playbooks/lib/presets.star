"""Resource sizes that fit most services, and a preset for web services.

    load("@orch//presets.star", "sizes", "web_service")
    web = service("web", image = "nginx:1.30", resources = sizes.small)
"""

# The memory limit equals the reservation, so that a leak kills its own task and not
# its neighbours. CPU is only reserved, so that tasks can use idle CPUs.
sizes = struct(
    tiny = resources(cpus = 0.05, memory = "64Mi", memory_limit = "64Mi"),
    small = resources(cpus = 0.25, memory = "256Mi", memory_limit = "256Mi"),
    medium = resources(cpus = 1, memory = "1Gi", memory_limit = "1Gi"),
    large = resources(cpus = 4, memory = "8Gi", memory_limit = "8Gi"),
)

def web_service(name, port, health_path = "/", **kwargs):
    """Returns a service that serves HTTP on one port, with a health check on that port.

    Args:
      name: the service's name.
      port: the port that it listens on. Use `ports` to publish it.
      health_path: the path that the health check requests. It must return status 200.
      **kwargs: other arguments for service(), which override these defaults.
    """
    defaults = {"ports": [port], "health": health.http(health_path, port = port)}
    return service(name, **(defaults | kwargs))
