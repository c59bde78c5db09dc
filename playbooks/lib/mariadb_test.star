"""Tests of @orch//mariadb.star. The tests in cmd/e2e/hosts run it."""

load("@orch//mariadb.star", "mariadb")
load("@orch//postgres.star", "postgres")

def test_it_is_the_official_image_with_verified_dumps(t):
    p = t.plan("testdata/mariadb.star")
    t.eq(p.warnings, [])
    t.eq(p.service("db").image, "mariadb:11.8")
    t.eq([(v.name, v.backup.consistency, v.backup.verify) for v in p.volumes], [("db-data", "dump", "db-check")])
    t.eq([s.name for s in p.secrets], ["db-a-b-password", "db-password", "db-wiki-password"])

def test_options_stay_text(t):
    text = "'; $(x) \"#"
    p = t.plan("testdata/mariadb.star", params = {"mode": text})
    t.eq(p.service("db").command[2:], ["--max_connections=50", "--slow_query_log=1", "--sql_mode=" + text])

def test_it_has_the_attributes_of_postgres(t):
    db = mariadb("db", "10.11", database = "shop", databases = ["wiki"])
    other = postgres("pg", 17, databases = ["wiki"])
    t.eq(dir(db), dir(other))
    t.eq(dir(db.databases["wiki"]), dir(other.databases["wiki"]))
    t.eq(db.url, "mysql://app:%s@db:3306/shop" % db.password.url_value)
    t.eq(db.databases["wiki"].url, "mysql://wiki:%s@db:3306/wiki" % db.databases["wiki"].password.url_value)

def test_the_server_gets_the_policy_for_refreshes(t):
    db = mariadb("db", "11.8", backup = backup("offsite"), refresh = refresh("03:00-04:00"))
    t.eq(db.service.refresh.hours, "03:00-04:00")

def test_mistakes_in_mariadb_name_the_way_out(t):
    for arguments, message in [
        ({"name": 1}, "name must be a string"),
        ({"version": 11.8}, "in quotes"),
        ({"version": "11.8.3"}, "add image ="),
        ({"version": "10.5"}, 'from "10.6" on'),
        ({"backup": "offsite"}, "backup must be a value such as"),
        ({"backup": backup("offsite", consistency = "live")}, "always dumps"),
        ({"refresh": "03:00-04:00"}, "refresh must be a value such as"),
        ({"refresh": refresh("03:00-04:00")}, "add backup"),
        ({"password": "hunter2"}, "password must be a secret"),
        ({"database": "a`b"}, "lowercase letters"),
        ({"user": "root"}, "reserved"),
        ({"databases": "wiki"}, "must be a list"),
        ({"databases": ["app"]}, "already a user"),
        ({"settings": ["a=1"]}, "must be a dict"),
        ({"settings": {"a b": 1}}, "not the name of a setting"),
        ({"settings": {"Init-File": "x"}}, "manages the setting init_file"),
        ({"settings": {"sql_mode": "a\nb"}}, "one line of text"),
    ]:
        t.fails(lambda: mariadb(**({"name": "db", "version": "11.8"} | arguments)), message)
