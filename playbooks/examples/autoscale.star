"""Services that scale with their load, and sleep while unused.

The web service scales with its requests, the worker with its queue, and the database sleeps when both do.

    orch deploy playbooks/examples/autoscale.star    # then open http://127.0.0.1:8080
    orch service scaling shop/web                    # what was decided, and why

Replace the images with your own. To add the worker, pass a URL that returns the number of jobs in your queue:
--set backlog=https://queue.example.com/length
"""

load("@orch//scaling.star", "by_queue")

backlog = param("backlog", default = "", doc = "URL that returns the number of jobs; empty: no worker")

password = secret("db-password", generate = 32)

# It gets no requests from outside, so it sleeps and wakes with the services that depend on it.
db = service(
    "db",
    image = "postgres:17",
    replicas = autoscale(min = 0, max = 1),
    env = {"POSTGRES_PASSWORD_FILE": password.path},
    secrets = [password],
    mounts = [mount(volume("db"), "/var/lib/postgresql/data")],
    health = health.tcp(5432),
)

# A task can handle 100 requests per second, so 70 leaves room. A monitor that gets /health doesn't keep it awake.
web = service(
    "web",
    image = "nginx:1.30",
    replicas = autoscale(min = 0, max = 20, requests = 70, sleep_after = "15m", ignore = ["/health"]),
    ports = [port(80, publish = 8080, protocol = "http")],
    env = {"DB_HOST": db.host, "DB_PASSWORD_FILE": password.path},
    secrets = [password],
    health = health.http("/", port = 80),
    depends_on = [ready(db)],
)

def by_jobs(s):
    """Starts a worker for every 100 jobs, and none while the queue is empty."""
    return by_queue(s, probe.http(backlog), 100)

def worker():
    return service(
        "worker",
        image = "shop-worker:1",
        replicas = autoscale(min = 0, max = 30, policy = by_jobs),
        env = {"DB_HOST": db.host, "DB_PASSWORD_FILE": password.path},
        secrets = [password],
        depends_on = [ready(db)],
    )

stack("shop", services = [db, web] + ([worker()] if backlog else []))
