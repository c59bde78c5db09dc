"""Stack NAME: describe it here.

Run `orch run FILE` to build and deploy it, and again after each change.
`orch plan FILE` previews a change. `orch doc service` and `orch doc build`
describe the builtins.
"""

web = service(
    "web",
    image = build("."),  # from the Dockerfile in this folder
    replicas = 2,

    # To serve HTTP at http://127.0.0.1:8080, name the port that your program listens on,
    # and uncomment these lines.
    # ports = [port(80, publish = 8080, protocol = "http")],
    # health = health.tcp(80),  # it receives requests once this passes
)

stack("NAME", services = [web])
