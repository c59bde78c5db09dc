role(health.none())  ### check can't be health.none\(\)
service("s", image = "x", roles = {"tasks": health.tcp(1)})  ### invalid name "tasks": tasks.SERVICE already resolves
service("s", image = "x", roles = {"1": health.tcp(1)})  ### invalid name "1": .*starting with a letter
service("s", image = "x", roles = {"primary": "/primary"})  ### roles\["primary"\] must be a health check
service("s", image = "x", mode = "global", roles = {"a": health.tcp(1)})  ### roles need mode "replicated"
port(5432, role = "primary")  ### add publish, or let tasks connect to primary.SERVICE
port(53, publish = 53, protocol = "udp", role = "primary")  ### role is for protocol "tcp"
port(5432, mode = "host", role = "primary")  ### role is for mode "ingress"
secret("s", generate = 8, rotate = "30d")  ### rotate must be True, False or a sentence
ready(service("n", image = "x"), role = "primary")  ### "n" has no role "primary", because it declares no roles
ready(external("shop/db"), role = "tasks")  ### invalid role "tasks": tasks.SERVICE already resolves
