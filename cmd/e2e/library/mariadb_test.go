package library

import (
	"testing"

	"github.com/stretchr/testify/require"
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
