"""For mariadb_test.star."""

load("@orch//mariadb.star", "mariadb")

settings = {"Max-Connections": 50, "slow_query_log": True, "sql_mode": param("mode", default = ""), "log_bin": None}
db = mariadb("db", "11.8", backup = backup("offsite"), databases = ["wiki", "a_b"], settings = settings)

stack("shop", services = db.services)
