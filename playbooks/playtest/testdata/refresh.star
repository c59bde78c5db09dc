"""A site and a database that are refreshed at night."""

load("@orch//postgres.star", "postgres")

uploads = param("uploads", default = False, doc = "web writes to a volume without backups")
automatic = param("automatic", default = True, doc = "both have refresh()")

nightly = refresh("02:00-04:00", min_age = "1d") if automatic else None
db = postgres("db", version = 17, backup = backup("offsite", every = "1d"), refresh = nightly)
mounts = [mount(volume("uploads"), "/uploads")] if uploads else []
web = service("web", image = "web:1", ports = [80], replicas = 1 if uploads else 2, mounts = mounts, refresh = nightly)

stack("shop", services = [web] + db.services)
