"""A service that monitors itself and sends alerts to a chat.

Replace the image and the URL of the probe with your own, and set CHAT_URL to the chat's webhook when you deploy it.
"""

def unwell(r):
    """Returns what is wrong with the service, or None."""
    if r.ready * 2 < r.replicas:
        return "only %d of %d tasks serve" % (r.ready, r.replicas)
    errors = r.check(probe.traffic("error_rate", below = 0.05))
    if not errors.ok and r.check(probe.http("https://payments.example.com/")).ok:  # otherwise it isn't our fault
        return errors.reason
    return None

web = service(
    "web",
    image = "shop:2",
    replicas = 4,
    ports = [port(8080, publish = 80, protocol = "http")],
    health = health.http("/", port = 8080),
    alerts = [alert("unwell", when = unwell, after = "2m")],
)

stack(
    "shop",
    services = [web],
    notify = [notify(secret("chat", from_env = "CHAT_URL"), template = "@ops {stack}: {message}")],
)
