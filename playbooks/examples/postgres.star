"""A web service whose PostgreSQL survives the loss of a host.

It needs three nodes. To try it on one, set instances=1.

    orch deploy playbooks/examples/postgres.star
    orch deploy playbooks/examples/postgres.star --set backups=offsite
    orch exec -it shop/db --role primary psql shop
"""

load("@orch//postgres.star", "postgres")

image = param("image", default = "nginx:1.30", doc = "image of your web service")
instances = param("instances", default = 3, choices = [1, 3], doc = "number of database servers")
backups = param("backups", default = "", doc = "target of hourly backups, from `orch backup target add`")

db = postgres(
    "db",
    version = 17,
    instances = instances,
    databases = ["shop"],
    backup = backup(backups, every = "1h") if backups else None,
)

web = service(
    "web",
    image = image,
    replicas = 2,
    ports = [port(80, publish = 8080, protocol = "http")],
    # The URL always leads to the primary. After a failover, connections are reset, so the program must reconnect.
    env = {"DATABASE_URL": db.databases["shop"].url},
    health = health.http("/", port = 80),
    depends_on = [db.ready],
)

stack("shop", services = db.services + [web])
