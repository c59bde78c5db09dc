package library

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

// The double fails on its first $FAILURES calls. Its messages have the form of mariadb-dump 11.8's, and TestMariaDB in
// cmd/e2e/hosts runs the real program against a full server.
const mariaDBDump = `#!/bin/sh
echo >>tmp/calls
[ "$(wc -l <tmp/calls)" -gt "$FAILURES" ] || { echo "mariadb-dump: Got error: $ERROR" >&2; exit 2; }
echo "$1"`

func TestMariaDBDumpWaitsForTheReservedConnection(t *testing.T) {
	const full = `2002: "Received error packet before completion of TLS handshake. The authenticity of the following ` +
		`error cannot be verified: 1040 - Too many connections" when trying to connect`
	s := newSandbox(t)
	s.install("image/mariadb-dump", []byte(mariaDBDump))
	dump := func(failures, message string) (string, string, error) {
		const code = "rm -f tmp/calls; sleep() { :; }; . lib/mariadb/scripts/dump.sh"
		return s.run(code, "FAILURES="+failures, "ERROR="+message)
	}

	out, said, err := dump("2", full)
	require.NoError(t, err, said)
	require.Equal(t, "--all-databases\n--system=users\nSELECT 'all is loaded';", out)

	out, said, err = dump("1000", full)
	require.EqualError(t, err, "exit status 2")
	require.Contains(t, said, "Too many connections")
	require.Empty(t, out)

	// Part of the dump may have been written, so another attempt would repeat it.
	_, said, err = dump("1", `2013: "Lost connection to server during query" when retrieving data from server`)
	require.EqualError(t, err, "exit status 2")
	require.Contains(t, said, "Lost connection")
}

// realMariaDB puts this machine's MariaDB in the place of the image, on a port of its own.
const realMariaDB = `export MYSQL_UNIX_PORT=$top/tmp/socket MYSQL_TCP_PORT=%d
	export MARIADB_USER=app MARIADB_DATABASE=my_shop MARIADB_PASSWORD_FILE=$top/password
	export ORCH_MARIADB_LOGINS="$ORCH_MARIADB_LOGINS
wiki wiki $top/wiki-password"
	is_healthy() { sh lib/mariadb/scripts/health.sh; }
	reload() { sh lib/mariadb/scripts/reload.sh; }
	start() {
		sh lib/mariadb/scripts/start.sh --datadir="$top/volume" --pid-file="$top/tmp/pid" --bind-address=127.0.0.1 \
			--innodb-log-file-size=4M --innodb-buffer-pool-size=8M >tmp/log 2>&1 &
		await mariadb -e 'DO 1' 2>/dev/null || { cat tmp/log >&2; false; }
	}
	stop() { [ ! -e tmp/pid ] || { kill "$(cat tmp/pid)"; await test ! -e tmp/pid; }; }
	# logins USER prints the passwords with which the user gets in.
	logins() {
		for password in '' secret new "it's \\é" wiki; do
			! mariadb -h 127.0.0.1 -u "$1" --password="$password" -e 'DO 1' 2>/dev/null || printf '[%%s]' "$password"
		done
	}
`

func TestMariaDBAcceptsThePasswordsThatClientsHave(t *testing.T) {
	testneed.Programs(t, "/usr/sbin/mariadbd", "mariadb", "mariadb-install-db")
	s := newSandbox(t)
	s.install("image/mariadb", []byte("#!/bin/sh\nexec /usr/bin/mariadb --no-defaults \"$@\""))
	s.install("image/docker-entrypoint.sh", []byte("#!/bin/sh\nshift; exec /usr/sbin/mariadbd --no-defaults \"$@\""))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	run := func(code string) string {
		t.Helper()
		return s.must(fmt.Sprintf(realMariaDB, listener.Addr().(*net.TCPAddr).Port) + code)
	}
	t.Cleanup(func() { run("stop") })
	// alsoAccept writes the file as the engine does.
	alsoAccept := func(passwords ...string) {
		content := "# a comment\n"
		for _, password := range passwords {
			content += fmt.Sprintf("%s/password %x\n", s.dir, password)
		}
		s.install("lib/mariadb/scripts/also-accepted", []byte(content))
	}
	run(`mariadb-install-db --no-defaults --datadir="$top/volume" --skip-test-db --innodb-log-file-size=4M \
			--auth-root-socket-user="$(id -un)"
		printf 11.8.3-MariaDB >volume/mariadb_upgrade_info # as the double of mariadbd says
		echo wiki >wiki-password`)

	alsoAccept("new", "secret")
	require.Equal(t, "[secret][new]", run("echo new >password; start; logins app"), "before the first check")
	require.Equal(t, "[secret][new]", run("is_healthy; logins app"))
	require.Equal(t, "[wiki]", run("logins wiki"))

	alsoAccept("new", "secret", `it's \é`, "")
	require.Equal(t, `[secret][new][it's \é]`, run("is_healthy; logins app"))

	// The agent writes the list before the password's own file.
	alsoAccept("secret")
	require.Equal(t, "[secret]", run("reload; logins app"))

	// The server stays healthy if it can't apply a new password, and only the reload fails.
	alsoAccept("new", "secret")
	require.Equal(t, "MariaDB has not changed its passwords: ERROR 2002",
		run("mv tmp/socket tmp/away; ! reload 2>&1; is_healthy >/dev/null; mv tmp/away tmp/socket"))
	require.Equal(t, "[secret][new]", run("reload; logins app"))
	require.Contains(t, run("echo wrong >password; ! is_healthy && echo new >password"), "Access denied")

	alsoAccept()
	said := run("mv tmp/socket tmp/away; is_healthy; mv tmp/away tmp/socket")
	require.Contains(t, said, "orch-warning: it cannot update its passwords")
	require.Equal(t, "[new]", run("is_healthy; mariadb -e 'FLUSH PRIVILEGES'; logins app"))

	// Files from a backup may have any passwords.
	alsoAccept("new", "secret")
	run("is_healthy; stop")
	alsoAccept()
	require.Equal(t, "[new]", run("start; logins app"))
}
