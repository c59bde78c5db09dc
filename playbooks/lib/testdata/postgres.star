load("@orch//postgres.star", "postgres")

db = postgres(
    "db",
    version = param("version", default = 17),
    instances = param("instances", default = 1),
    backup = backup("offsite", every = "1h"),
    settings = {"work_mem": param("work_mem", default = "4MB"), "JIT": False, "max_connections": 50, "unset": None},
    publish = 5432,
    databases = param("databases", default = "").split(),
    extensions = param("extensions", default = "").split(),
)
web = service("web", image = "shop:2", env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
stack("shop", services = db.services + [web])
