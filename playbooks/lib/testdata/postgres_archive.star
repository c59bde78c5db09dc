load("@orch//postgres.star", "postgres")

db = postgres(
    "db",
    version = 17,
    instances = param("instances", default = 1),
    backup = backup("offsite", every = "1h", keep = {"daily": 30}),
    settings = {"work_mem": param("work_mem", default = "4MB"), "wal_keep_size": param("keep", default = "") or None},
    archive = param("archive", default = True),
)
stack("shop", services = db.services)
