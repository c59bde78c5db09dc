"""A web service with its database, a secret and a migration.

    orch deploy playbooks/examples/database.star    # then open http://127.0.0.1:8080
    orch deploy playbooks/examples/database.star --set image=registry.example.com/shop:2
"""

# `orch deploy ... --set image=NAME` overrides the default.
image = param("image", default = "nginx:1.30", doc = "image of your web service")

# orch generates the password once. Tasks read it from the file at password.path.
password = secret("db-password", generate = 32)

db = service(
    "db",
    image = "postgres:17",
    env = {"POSTGRES_PASSWORD_FILE": password.path},
    secrets = [password],
    mounts = [mount(volume("db"), "/var/lib/postgresql/data")],
    health = health.tcp(5432),
)

# A job runs to completion, once for each version. This one runs again whenever schema.sql changes.
migrate = job(
    "migrate",
    image = "postgres:17",
    command = ["sh", "-c", 'PGPASSWORD="$(cat "$PASSWORD_FILE")" psql -v ON_ERROR_STOP=1 -f /schema.sql'],
    env = {"PGHOST": db.host, "PGUSER": "postgres", "PASSWORD_FILE": password.path},
    secrets = [password],
    configs = [config("schema.sql", content = "CREATE TABLE IF NOT EXISTS visits (at timestamptz);")],
    depends_on = [ready(db)],
    on_rollback = "skip",  # a rollback leaves the schema as it is
)

web = service(
    "web",
    image = image,
    replicas = 2,
    ports = [port(80, publish = 8080, protocol = "http")],
    env = {"DB_HOST": db.host, "DB_PASSWORD_FILE": password.path},
    secrets = [password],
    health = health.http("/", port = 80),
    # A task starts only while the database is ready, and a new version only after the migration has succeeded.
    depends_on = [ready(db), done(migrate)],
)

stack("shop", services = [db, web], jobs = [migrate])
