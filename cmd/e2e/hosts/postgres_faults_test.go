package hosts

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers playbooks/lib/postgres* cmd/e2e/hosts/testdata/postgres*.sh

// otherImages are stand-ins for images that aren't the official one. The first has an init script and no PG_MAJOR, like
// timescale/timescaledb-ha. The second claims to have the etcd of Debian 12.
const otherImages = `docker build -t other:17 - <<'END'
FROM postgres:17
ENV PG_MAJOR=
RUN mkdir /docker-entrypoint-initdb.d && \
	echo "CREATE TABLE names (name text UNIQUE); INSERT INTO names VALUES ('first')" >/docker-entrypoint-initdb.d/a.sql
END
docker build -t older:17 - <<'END'
FROM other:17
RUN printf '#!/bin/sh\necho etcd Version: 3.4.23\n' >/usr/bin/etcd
END
docker save -o "$0/more.tar" other:17 older:17`

// leak takes every free connection, also after a failover.
const leak = `import os, time, psycopg2
held = []
while True:
    try:
        held.append(psycopg2.connect(os.environ["DATABASE_URL"]))
    except psycopg2.Error:
        time.sleep(1)`

// background runs a command of orch until the returned function is called.
func (p postgresHosts) background(args ...string) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	cmd := p.CommandFor(ctx, p.Hosts[0], args...)
	e2e.Must(p.T, cmd.Start())
	return func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}
}

// followAdvice waits until the doctor reports a problem, and runs the `orch exec` that it advises.
func (p postgresHosts) followAdvice(problem string, more ...string) string {
	p.Helper()
	var advice []string
	pattern := regexp.MustCompile("(?s)" + problem + ".*?`orch\\s+(exec\\s[^`]*)`")
	p.Eventually(problem, func() bool {
		out, _ := p.Command(p.Hosts[0], "doctor").Output() // it exits with 1
		advice = pattern.FindStringSubmatch(string(out))
		return advice != nil
	})
	return p.orch(append(strings.Fields(strings.Replace(advice[1], "STACK", p.stack, 1)), more...)...)
}

// repairsCollations pretends that the indexes were built with another C library.
func (p postgresHosts) repairsCollations() {
	p.Helper()
	const file = "SELECT pg_relation_filenode('names_name_key')"
	before := p.query("shop", file)
	p.query("shop", "UPDATE pg_database SET datcollversion = '2.31' WHERE datallowconn")
	p.followAdvice("other collations")
	require.NotEqual(p.T, before, p.query("shop", file))
	p.Doctor(p.Hosts[0]).Healed()
}

func TestPostgresSingleFaults(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true})
	p.addImages(otherImages)
	const arguments = `image = "other:17", settings = {"max_connections": 30}, backup = False, `
	p.orch("deploy", p.playbook(arguments+`database = "app"`))
	p.repairsCollations()

	// A process that a check or an operator leaves behind is killed, and the server doesn't take that for a crash.
	orphan := p.orch("exec", p.db, "sh", "-c", "sleep 999 >/dev/null 2>&1 & echo $!")
	p.orch("exec", p.db, "sh", "-c", "kill -KILL $0; while [ -e /proc/$0 ]; do sleep 0.1; done", orphan)
	p.awaitCommits()
	require.NotContains(t, p.orch("logs", p.db), "terminated by signal")

	stop := p.background("exec", "shop/web", "python3", "-c", leak)
	require.Equal(t, "first", p.followAdvice("running out of connections", "-Atc", "TABLE names"))
	stop()
	p.Doctor(p.Hosts[0]).Healed()

	p.refuses("change them back", "deploy", p.playbook(arguments+`database = "typo"`))
	p.orch("deploy", p.playbook(arguments+`database = "app"`))
	p.answers("first", "TABLE names")

	p.orch("exec", p.db, "psql", "postgres", "-c", "DROP DATABASE app (FORCE)")
	p.orch("service", "restart", p.db)
	p.followAdvice("database app does not exist")
	p.awaitCommits()
	p.Doctor(p.Hosts[0]).Healed()
}

// folderlessImage has no /var/lib/postgresql/data and no VOLUME, and starts as postgres, like the Dockerfile of
// https://github.com/timescale/timescaledb-docker-ha at ae77e28.
const folderlessImage = `id=$(docker create postgres:17)
docker export "$id" | tar --delete var/lib/postgresql/data | docker import -c 'USER postgres' \
	-c 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/usr/lib/postgresql/17/bin LANG=C.UTF-8' - folderless:17
docker rm -v "$id"
docker save -o "$0/more.tar" folderless:17`

func TestPostgresImageWithoutDataFolder(t *testing.T) {
	t.Parallel()
	a := newArchiveHosts(t, testhosts.Options{Docker: true})
	a.addImages(folderlessImage)
	a.deployWith(`image = "folderless:17", archive = True`)
	a.ask("CREATE TABLE orders AS SELECT 1 AS id")
	a.awaitHistory()
	a.backUp()
	a.orch("backup", "verify", a.data)
	a.ask("DROP TABLE orders")
	a.orch("volume", "restore", a.data, "--yes")
	a.answers("1", "TABLE orders")
}

func TestPostgresFaults(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true})
	p.docker(p.Hosts[0], otherImages)
	const arguments = `instances = 3, settings = {"max_connections": 30, "wal_level": "logical"}, `
	p.orch("deploy", p.playbook(arguments+`image = "other:17"`))
	p.answers("first", "TABLE names")
	p.repairsCollations()

	started := p.onPrimary("SELECT pg_postmaster_start_time()")
	before := p.orch(started...)
	p.refuses("can't read the data of etcd 3.5", "deploy", p.playbook(arguments+`image = "older:17"`))
	p.orch("deploy", p.playbook(arguments+`image = "other:17"`))
	p.Doctor(p.Hosts[0]).Healed()
	require.Equal(t, before, p.orch(started...))

	p.replacesSlowStandby()
	p.onlyMembersConfirm()
	p.rejoinsDespiteLeak()
}

func otherSlots(slot string) []string { return strings.Split(strings.Replace("123", slot, "", 1), "") }

func (p postgresHosts) onPrimary(sql string) []string {
	return []string{"exec", p.db, "--role", "primary", "psql", "-Atc", sql}
}

// replacesSlowStandby stalls the synchronous standby again and again, but never until the primary gives up on it.
func (p postgresHosts) replacesSlowStandby() {
	synchronous := p.onPrimary("SELECT right(application_name, 1) FROM pg_stat_replication WHERE sync_state = 'sync'")
	p.prints(`^\d\n$`, synchronous...)
	slot := p.orch(synchronous...)
	receiver := p.orch("exec", p.db+"."+slot, "psql", "-Atc", "SELECT pid FROM pg_stat_wal_receiver")
	stop := p.background("exec", p.db+"."+slot, "sh", "-c",
		"while kill -STOP $0; do sleep 2; kill -CONT $0; sleep 0.05; done", receiver)
	p.prints("The synchronous standby shop/db."+slot+" is slow", "logs", p.db)
	p.prints(`^[^`+slot+`]\n$`, synchronous...)
	stop()
	p.orch("exec", p.db+"."+slot, "sh", "-c", "kill -CONT $0 || :", receiver)
	p.Doctor(p.Hosts[0]).Healed()
}

// onlyMembersConfirm leaves the primary alone with a client of logical replication, whose slot then has to survive a
// restart of all members.
func (p postgresHosts) onlyMembersConfirm() {
	slot, _ := p.primaryHost()
	p.orch(p.onPrimary("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')")...)
	stop := p.background("exec", p.db+"."+slot, "sh", "-c",
		"pg_recvlogical -d postgres -S cdc --start -f /tmp/changes -F 1 -s 1")
	var thaw []func()
	for _, other := range otherSlots(slot) {
		receiver := p.orch("exec", p.db+"."+other, "psql", "-Atc", "SELECT pid FROM pg_stat_wal_receiver")
		signal := func(name string) { p.orch("exec", p.db+"."+other, "sh", "-c", "kill -$0 $1", name, receiver) }
		signal("STOP")
		thaw = append(thaw, func() { signal("CONT") })
	}
	p.prints(`^orch_no_standby\|pg_recvlogical async\n$`, "exec", p.db+"."+slot, "psql", "-Atc", `SELECT
		current_setting('synchronous_standby_names'), application_name || ' ' || sync_state FROM pg_stat_replication`)
	p.Doctor(p.Hosts[0]).Finds("Commits don't complete")
	for _, f := range thaw {
		f()
	}
	p.Doctor(p.Hosts[0]).Healed()
	stop()

	p.orch("stack", "stop", "shop")
	p.orch("stack", "start", "shop")
	p.awaitCommits()
	p.answers("cdc", "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'")
	p.Doctor(p.Hosts[0]).Healed()
}

// rejoinsDespiteLeak crashes the primary's host, which then needs connections to the new primary for its rewind.
func (p postgresHosts) rejoinsDespiteLeak() {
	slot, lost := p.primaryHost()
	stop := p.background("exec", p.db+"."+otherSlots(slot)[0], "sh", "-c", `DATABASE_URL=host=primary.db \
		PGPASSWORD=$(cat "$POSTGRES_PASSWORD_FILE") exec python3 -c "$0"`, leak)
	p.Doctor(p.Hosts[0]).Finds("db."+slot, "running out of connections")
	p.prints("cluster dump complete", "exec", p.db+"."+slot, "sh", "-c",
		`pg_dumpall -d "$(sh /opt/orch/make-room.sh)"`)
	e2e.Must(p.T, lost.Crash())
	p.prints(`exec shop/db\.[^`+slot+`] psql`, "doctor")
	e2e.Must(p.T, lost.Boot(p.Context()))
	p.Start(lost)
	p.prints("^streaming\n$", "exec", p.db+"."+slot, "psql", "-Atc", "SELECT status FROM pg_stat_wal_receiver")
	stop()
	p.Doctor(p.Hosts[0]).Healed()
}
