"""Stack NAME: describe it here.

Run `orch run FILE` to deploy it, and again after each change. `orch plan FILE`
previews a change. `orch doc service` describes the `service` builtin.
"""

# You can set a parameter on each run: orch run FILE --set greeting=hi
greeting = param("greeting", default = "hello", doc = "what the service says")

# A service without an image runs as a plain process on its host.
hello = service(
    "hello",
    command = ["sh", "-c", 'while true; do echo "$GREETING"; sleep 5; done'],
    env = {"GREETING": greeting},
    replicas = 2,
)

# To run a service in Docker containers, uncomment these lines, and add web to
# the stack below. It is then at http://127.0.0.1:8080.
#
# web = service(
#     "web",
#     image = "nginx:1.30",
#     ports = [port(80, publish = 8080, protocol = "http")],
#     health = health.http("/", port = 80),  # it receives requests once this passes
#     depends_on = [ready(hello)],  # it starts once hello is ready
# )

stack("NAME", services = [hello])
