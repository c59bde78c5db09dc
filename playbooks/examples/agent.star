"""A task on every node, and a job that runs every night.

    orch deploy playbooks/examples/agent.star
    curl http://127.0.0.1:9100/metrics    # on any node: its own metrics
"""

# A global service has one task on every node, including nodes that join later.
exporter = service(
    "exporter",
    mode = "global",
    image = "prom/node-exporter:v1.9.1",
    command = ["--path.rootfs=/host"],
    mounts = [bind("/", "/host", read_only = True)],
    # With mode "host", each node's port reaches the task on that node.
    ports = [port(9100, mode = "host")],
    health = health.http("/", port = 9100),
    resources = resources(memory = "64Mi", memory_limit = "128Mi"),
)

# A cron schedule: every day at 03:00. `orch job run monitoring/report`
# runs it immediately.
report = job(
    "report",
    image = "busybox:1.37",
    schedule = "0 3 * * *",
    time_zone = "Europe/Berlin",
    command = ["sh", "-c", 'wget -q -O - "$EXPORTER/metrics" | grep ^node_load'],
    # Service addresses work in env and configs.
    env = {"EXPORTER": exporter.url(9100)},
    retries = 2,
)

stack("monitoring", services = [exporter], jobs = [report])
