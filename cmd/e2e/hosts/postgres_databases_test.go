package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers playbooks/lib/postgres* cmd/e2e/hosts/testdata/postgres*.sh

// legacySchema has objects of many kinds, as an application that runs as the superuser creates them.
const legacySchema = `CREATE SCHEMA sales;
CREATE TYPE sales.state AS ENUM ('open');
CREATE TABLE sales.orders (id serial PRIMARY KEY, state sales.state) PARTITION BY RANGE (id);
CREATE TABLE sales.all_orders PARTITION OF sales.orders DEFAULT;
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT sum(id) FROM sales.orders';
CREATE MATERIALIZED VIEW totals AS SELECT 1;
INSERT INTO sales.orders (state) VALUES ('open'), ('open');
SELECT lo_create(7)`

// vectorsAndPlaces needs more than 512 MB in /dev/shm, now and when its dump is loaded.
const vectorsAndPlaces = `CREATE EXTENSION IF NOT EXISTS vector;
CREATE TABLE v WITH (parallel_workers = 2) AS SELECT ARRAY[i, 1, 1]::vector(3) AS e FROM generate_series(1, 200) i;
CREATE INDEX ON v USING hnsw (e vector_l2_ops);
CREATE TABLE places AS SELECT ST_Transform(ST_Point(1, 0, 4326), 3857) AS place`

// An application moves from db.url to a database of its own, gets extensions, and keeps both with three instances.
func TestPostgresDatabases(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true},
		"postgresql-17-pgvector", "postgresql-17-postgis-3", "python3-sqlalchemy")
	path := filepath.Join(p.Dir, "shop.star")
	edit := func(old, replacement string) {
		e2e.Must(t, os.WriteFile(path, []byte(strings.Replace(e2e.Read(t, path), old, replacement, 1)), 0o600))
	}
	isComplete := func() {
		t.Helper()
		p.answers(`shop\|f\|3\|\[5,1,1\]\|111319`, `SELECT rolname, rolsuper, total(),
			(SELECT e FROM v ORDER BY e <-> '[5,0,0]' LIMIT 1), (SELECT ST_X(place)::int FROM places)
			FROM pg_roles WHERE rolname = current_user`)
	}
	rotate := func() {
		t.Helper()
		old := p.databaseURL("shop")
		p.orch("secret", "rotate", "shop/db-shop-password", "--accept", "lockout")
		isComplete()
		p.expectLockedOut("shop", old)
	}
	p.follow("PostgreSQL")
	p.query("shop", legacySchema)
	p.follow("Move an application off the superuser")
	p.query("shop", `ALTER TYPE sales.state ADD VALUE 'paid'; ALTER TABLE sales.orders ADD note text;
		REFRESH MATERIALIZED VIEW totals; ALTER FUNCTION total STABLE;
		SELECT lo_unlink(7), nextval('sales.orders_id_seq')`)
	require.Equal(t, "3", p.orch("exec", "shop/web", "python3", "-c", `import os, sqlalchemy
print(sqlalchemy.create_engine(os.environ["DATABASE_URL"]).connect().scalar(sqlalchemy.text("SELECT total()")))`))

	edit(`["shop"],`, `["shop"], settings = {"maintenance_work_mem": "512MB"},`)
	p.follow("Extensions")
	p.query("shop", vectorsAndPlaces)
	isComplete()
	p.awaitCommits()

	// The dump has the password from before the rotation.
	p.backUp()
	p.orch("backup", "verify", p.data)
	rotate()
	p.query("shop", "DROP TABLE places")
	p.orch("volume", "restore", p.data, "--yes")
	isComplete()

	p.follow("Go from one instance to three")
	isComplete()
	edit(`["shop"],`, `["shop", "wiki"],`)
	p.orch("deploy", path)
	require.Equal(t, "wiki|[1]", p.orch("exec", p.db, "--role", "primary", "psql", "-U", "wiki", "wiki", "-qAt",
		"-c", "CREATE TABLE pages AS SELECT '[1]'::vector", "-c", "SELECT current_user, * FROM pages"))
	p.refuses("permission denied for database", "exec", "shop/web", "psql",
		strings.Replace(p.databaseURL("shop"), "/shop?", "/wiki?", 1), "-c", "SELECT 1")
	p.backUp()
	p.orch("backup", "verify", p.data)
	rotate()
	p.Doctor(p.Hosts[0]).Healed()
}

// Test hosts can't reach a mirror, so their images already have their extensions. This checks the packages' names.
func TestPostgresExtensionPackages(t *testing.T) {
	t.Parallel()
	testneed.Root(t)
	testneed.Programs(t, "apt-get", "dpkg-deb")
	_, step, _ := strings.Cut(e2e.Read(t, e2e.Root+"/playbooks/lib/postgres/extended/Dockerfile"), "\nRUN ")
	step, _, _ = strings.Cut(step, "\n\n")
	require.Contains(t, step, "$EXTENSIONS")
	cmd := e2e.Command(t, "testdata/postgres-packages.sh", step)
	cmd.Env = append(os.Environ(), `EXTENSIONS=pg_hint_plan:hint-plan pg_qualstats:qualstats pg_cron:cron
		pg_stat_kcache:stat-kcache pg_partman:partman vector:pgvector plpython3u:plpython3u plperl:plperl pltcl:pltcl
		h3_postgis:h3-postgis londiste:londiste pg_sphere:sphere pgautofailover:pgautofailover pgq:pgq
		pldbgapi:pldbgapi pointcloud_postgis:pointcloud-postgis pre_prepare:pre-prepare table_log:table-log`)
	e2e.Must(t, cmd.Run())
}
