"""A stack that uses infra."""

db = external("infra/db")

stack("guest", services = [service(
    "web",
    image = "web:1",
    ports = [80],
    networks = [network("infra/backbone", external = True)],
    env = {"DB": db.url(5432, scheme = "postgres")},
    depends_on = [ready(db), done(external("infra/migrate"))],
)])
