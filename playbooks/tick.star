"""TICK: Telegraf collects metrics for InfluxDB and a dashboard.

Each service waits until its dependencies are ready. The dashboard is Chronograf,
or any image that serves HTTP on port 8888 and reads INFLUXDB_URL. With
`--set runtime=process` the same services run as plain processes, without Docker
and without root: influxd, telegraf and dashboard are then programs on PATH.
For dashboard, run `go install ./cmd/demo/dashboard` in orch's source tree.
"""

runtime = param("runtime", default = "docker", choices = ["docker", "process"], doc = "process: programs on PATH")
influxdb_image = param("influxdb_image", default = "influxdb:1.13", doc = "InfluxDB 1.x")
telegraf_image = param("telegraf_image", default = "telegraf:1.39", doc = "Telegraf")
dashboard_image = param("dashboard_image", default = "chronograf:1.11", doc = "Chronograf, or the orch dashboard")
dashboard_port = param("dashboard_port", default = 8888, doc = "published port of the dashboard")
influxdb_port = param("influxdb_port", default = 0, doc = "published port of InfluxDB; 0: none")

net = network("metrics")
data = volume("influx-data")

# Settings that depend on the runtime. Processes share their host's ports, so they
# listen on loopback, on ports that differ from the published ones. They also have no
# file system of their own, so they read the paths of mounts and configs from
# environment variables.
how = {
    "docker": struct(
        influxdb_port = 8086,
        influxdb = dict(image = influxdb_image, env = {"INFLUXDB_REPORTING_DISABLED": "true"}),
        telegraf = dict(image = telegraf_image),
        dashboard_port = 8888,
        dashboard = dict(image = dashboard_image, mounts = [mount(volume("dashboards"), "/var/lib/chronograf")]),
        listen = ":8888",
    ),
    "process": struct(
        influxdb_port = 18086,
        influxdb = dict(
            command = ["sh", "-c", """
                export INFLUXDB_META_DIR="$ORCH_MOUNT_INFLUX_DATA/meta"
                export INFLUXDB_DATA_DIR="$ORCH_MOUNT_INFLUX_DATA/data"
                export INFLUXDB_DATA_WAL_DIR="$ORCH_MOUNT_INFLUX_DATA/wal"
                exec influxd"""],
            env = {
                "INFLUXDB_BIND_ADDRESS": "127.0.0.1:18088",  # for backups
                "INFLUXDB_HTTP_BIND_ADDRESS": "127.0.0.1:18086",
                "INFLUXDB_REPORTING_DISABLED": "true",
            },
        ),
        telegraf = dict(command = ["sh", "-c", 'exec telegraf --config "$ORCH_CONFIG_TELEGRAF_CONF"']),
        dashboard_port = 18888,
        dashboard = dict(command = ["dashboard"]),
        listen = "127.0.0.1:18888",
    ),
}[runtime]

influxdb = service(
    "influxdb",
    runtime = runtime,
    networks = [net],
    ports = [port(how.influxdb_port, publish = influxdb_port or None)],
    mounts = [mount(data, "/var/lib/influxdb")],
    health = health.http("/ping", port = how.influxdb_port, status = 204, interval = "1s", start_period = "30s"),
    # Two tasks must not open the same files, during either an update or a rollback.
    update = rollout(order = "stop-first"),
    rollback = rollout(order = "stop-first"),
    **how.influxdb
)

telegraf = service(
    "telegraf",
    runtime = runtime,
    mode = "global",
    networks = [net],
    configs = [config(
        "telegraf.conf",
        template = "telegraf.conf.tmpl",
        vars = {"influxdb": influxdb.url(how.influxdb_port)},
        path = "/etc/telegraf/telegraf.conf",
    )],
    depends_on = [ready(influxdb)],
    **how.telegraf
)

dashboard = service(
    "dashboard",
    runtime = runtime,
    networks = [net],
    ports = [port(how.dashboard_port, publish = dashboard_port, protocol = "http")],
    env = {
        "INFLUXDB_URL": influxdb.url(how.influxdb_port),
        "LISTEN": how.listen,  # for the orch dashboard; Chronograf listens on port 8888
        "REPORTING_DISABLED": "true",  # Chronograf sends no usage statistics
    },
    depends_on = [ready(influxdb), started(telegraf)],
    health = health.http("/", port = how.dashboard_port, interval = "1s", start_period = "30s"),
    **how.dashboard
)

stack("tick", services = [influxdb, telegraf, dashboard])
