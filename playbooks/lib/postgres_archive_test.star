"""Tests of the archive of @orch//postgres.star. The tests in cmd/e2e/hosts run it."""

load("@orch//postgres.star", "postgres")

def plan(t, **params):
    return t.plan("testdata/postgres_archive.star", params = params)

def test_the_archive_is_backed_up_and_verified(t):
    for instances in [1, 3]:
        p = plan(t, instances = instances)
        t.eq(p.warnings, [])
        b = [v.backup for v in p.volumes if v.name == "db-archive"][0]
        t.eq((b.target, b.consistency, b.verify), ("offsite", "live", "db-archive-check"))

def test_the_archive_cannot_reach_etcd(t):
    t.eq(plan(t, instances = 3).service("db-archive").networks, ["default"])
    db = postgres("db", 17, instances = 3, backup = backup("offsite"), networks = [network("back")], archive = True)
    t.eq([n.name for n in db.services[-1].networks], ["back"])

def test_the_servers_keep_wal_for_it(t):
    for keep, want in [("", "1GB"), ("5GB", "5GB")]:
        words = plan(t, keep = keep).service("db").entrypoint
        t.eq([w for w in words if w.startswith("wal_keep_size")], ["wal_keep_size=" + want])
        settings = plan(t, keep = keep, instances = 3).service("db").env["ORCH_PG_SETTINGS"]
        t.eq(json.decode(settings)["wal_keep_size"], want)

def test_nothing_is_left_without_it(t):
    for instances in [1, 3]:
        p = plan(t, instances = instances, archive = False)
        db = p.service("db")
        t.eq([x.name for x in p.services + p.volumes if "archive" in x.name], [])
        t.true("archive" not in str(db.entrypoint) and "wal_keep_size" not in str([db.entrypoint, db.env]))

def test_a_recovery_gets_the_settings_as_text(t):
    text = "'; $(x) \"#= *"
    for instances in [1, 3]:
        options = plan(t, work_mem = text, instances = instances).service("db-archive").env["ORCH_PG_OPTIONS"]
        t.true("--work_mem=" + text in options.split("\n"))

def test_mistakes_with_the_archive_name_the_way_out(t):
    for arguments, message in [
        ({"archive": "yes"}, "must be True or False"),
        ({"backup": None}, "add backup ="),
        ({"image": "postgres:17-alpine"}, "based on Debian"),
        ({"settings": {"wal_level": "minimal"}}, "must be replica or logical"),
        ({"settings": {"max_wal_senders": 0}}, "from 2 on"),
        ({"settings": {"max_wal_senders": 4}, "instances": 3}, "from 6 on"),
    ]:
        usual = {"name": "db", "version": 17, "backup": backup("offsite"), "archive": True}
        t.fails(lambda: postgres(**(usual | arguments)), message)

def test_the_archive_is_refreshed_with_its_database(t):
    nightly = refresh("03:00-04:00")
    db = postgres("db", 17, backup = backup("offsite"), archive = True, refresh = nightly)
    t.eq([s.refresh.hours for s in db.services], ["03:00-04:00", "03:00-04:00"])
    t.fails(lambda: postgres("db", 17, refresh = nightly), "add backup")
    t.fails(lambda: postgres("db", 17, instances = 3, backup = backup("offsite"), refresh = nightly), "--refresh db")
