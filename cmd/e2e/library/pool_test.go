package library

import (
	"fmt"
	"os/exec"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

// A superuser's pool only loses connections if a dump or Patroni can't get in otherwise.
func TestFullPool(t *testing.T) {
	testneed.That(t, "Debian's python3-psycopg2", exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run())
	const (
		maxConnections = 20

		check   = "sh $scripts/check.sh shop/db | grep 'running out of connections'"
		dump    = `PG_MAJOR=any sh -c "$(cat dump/client.sh dump/dump.sh)" | grep 'cluster dump complete'`
		patroni = `cd $scripts; python3 -Bc 'import room; room.connect_making_room("").cursor().execute("SELECT")'`
		chore   = `cd $scripts; python3 -Bc 'import room; room.connect_briefly().cursor().execute("CHECKPOINT")'`
		archive = "ORCH_PG_MEMBERS=; archive_after ''"

		addLargeObject = `psql -d replication=database -c 'CREATE DATABASE "a b=c"'
			psql -d "replication=database dbname='a b=c'" -c 'SELECT lo_create(0)';`
	)
	for _, c := range []struct {
		name, code     string
		size, wantLeft int
	}{
		{"a check with little room", check, 18, 18},
		{"a check without room", check, 20, 20},
		{"a chore without room", chore, 20, 20},
		{"the archive without room", archive, 20, 20},
		{"a dump with plenty of room", `[ -z "$(sh $scripts/make-room.sh)" ]`, 10, 10},
		{"a dump that a check could crowd out", "sh $scripts/make-room.sh | grep replication", 18, 18},
		{"a dump of large objects that just fits", addLargeObject + "sh $scripts/make-room.sh", 18, 18},
		{"a dump that lacks its second connection", dump, 19, 19},
		{"a dump without room", dump, 20, 20},
		{"a dump of large objects", addLargeObject + dump, 20, 16},
		{"Patroni with the last connection", patroni, 19, 19},
		{"Patroni without room", patroni, 20, 16},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSandbox(t)
			s.installFolder("../../../engine/dispatch/postgres", "dump")
			code := fmt.Sprintf(`set -e
				create_server "listen_addresses = '127.0.0.1'" 'max_connections = %d'
				python3 pool.py %d "$CODE"`, maxConnections, c.size)
			left, messages, err := s.run(code, "CODE="+c.code, "PGPORT="+strconv.Itoa(e2e.FreePort(t)))
			require.NoError(t, err, messages)
			require.Equal(t, strconv.Itoa(c.wantLeft), left, messages)
		})
	}
}

// pg_isready passes a server that can't read its own files, so the check has to say that.
func TestCheckReportsRefusedSessions(t *testing.T) {
	s := newSandbox(t)
	said := s.must(fmt.Sprintf("export PGPORT=%d POSTGRES_DB=postgres", e2e.FreePort(t)) + `
		create_server "listen_addresses = '127.0.0.1'"
		sh $scripts/check.sh shop/db
		chmod 0 "$PGDATA/global/pg_filenode.map"
		pg_isready -q
		sh $scripts/check.sh shop/db
		chmod 600 "$PGDATA/global/pg_filenode.map"`)
	require.Regexp(t, "^orch-warning: PostgreSQL refuses new connections: .*Permission denied\nread its log", said)
}

// A leak may take every connection that becomes free, also between two databases of a dump.
func TestDumpDespiteLeak(t *testing.T) {
	testneed.That(t, "Debian's python3-psycopg2", exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run())
	s := newSandbox(t)
	s.installFolder("../../../engine/dispatch/postgres", "dump")
	s.must(fmt.Sprintf("export PGPORT=%d", e2e.FreePort(t)) + `
		create_server "listen_addresses = '127.0.0.1'" 'max_connections = 10'
		createdb shop
		pgbench -iq --foreign-keys --partitions=2 -I dtpf shop
		psql shop -c "INSERT INTO pgbench_branches VALUES (1, 2, 'three')"
		cat dump/client.sh dump/dump.sh >tmp/dump.sh
		sh tmp/dump.sh >tmp/usual
		python3 leak.py sh tmp/dump.sh >tmp/leaking
		diff -I 'restrict ' tmp/usual tmp/leaking # those lines have a random key`)
}

// Large objects need ordinary connections. If the application has them all, the dump must not succeed without them.
func TestDumpOfLargeObjectsFailsWithoutRoom(t *testing.T) {
	testneed.That(t, "Debian's python3-psycopg2", exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run())
	s := newSandbox(t)
	s.installFolder("../../../engine/dispatch/postgres", "dump")
	s.install("lib/postgres/scripts/make-room.sql", []byte("SELECT 4")) // as if a leak took the room again at once
	_, messages, err := s.run(`set -e
		create_server "listen_addresses = '127.0.0.1'" 'max_connections = 10'
		psql -d replication=database -c 'SELECT lo_create(0)'
		cat dump/client.sh dump/dump.sh >tmp/dump.sh
		python3 pool.py 10 'sh tmp/dump.sh'`, "PGPORT="+strconv.Itoa(e2e.FreePort(t)))
	require.Error(t, err)
	require.Regexp(t, "pg_dumpall: error: .*too many clients", messages)
}

// A pool may fill up just after the dump has found room.
func TestDumpMakesRoomAgain(t *testing.T) {
	testneed.That(t, "Debian's python3-psycopg2", exec.Command("/usr/bin/python3", "-c", "import psycopg2").Run())
	s := newSandbox(t)
	s.installFolder("../../../engine/dispatch/postgres", "dump")
	const findsRoomOnce = "mkdir tmp/looked || echo replication=database"
	s.install("lib/postgres/scripts/make-room.sh", []byte(findsRoomOnce))
	s.must(fmt.Sprintf("export PGPORT=%d", e2e.FreePort(t)) + `
		create_server "listen_addresses = '127.0.0.1'" 'max_connections = 10'
		echo 'sleep() { :; }' | cat - dump/client.sh dump/dump.sh >tmp/dump.sh
		PG_MAJOR=any python3 pool.py 10 'sh tmp/dump.sh'`)
}
