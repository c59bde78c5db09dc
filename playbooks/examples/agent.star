"""A task on every node, and a job that runs every night.

    orch run -d playbooks/examples/agent.star
    curl http://127.0.0.1:9100/metrics    # on any node: its own metrics
"""

# A global service has one task on every node, also on nodes that join later.
exporter = service(
    "exporter",
    mode = "global",
    image = "prom/node-exporter:v1.9.1",
    command = ["--path.rootfs=/host"],
    mounts = [bind("/", "/host", read_only = True)],
    # With mode "host", the port of a node leads to the task on that node.
    ports = [port(9100, mode = "host")],
    health = health.http("/", port = 9100),
    resources = resources(memory = "64Mi", memory_limit = "128Mi"),
)

# The schedule is that of cron: every day at 03:00. `orch job run monitoring/report`
# runs it now.
report = job(
    "report",
    image = "busybox:1.37",
    schedule = "0 3 * * *",
    time_zone = "Europe/Berlin",
    command = ["sh", "-c", 'wget -q -O - "$EXPORTER/metrics" | grep ^node_load'],
    # Addresses of services work in env and configs.
    env = {"EXPORTER": exporter.url(9100)},
    retries = 2,
)

stack("monitoring", services = [exporter], jobs = [report])
