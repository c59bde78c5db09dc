package restic

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These are what restic 0.14 has printed in situations that need root, and the forms of newer versions
// (doc/075_scripting.rst in its sources).
func TestExplain(t *testing.T) {
	id := strings.Repeat("ab", 32)
	for printed, want := range map[string]error{
		"Fatal: unable to save snapshot: write /b/data/ab/" + id + "-tmp-16: no space left on device": errFull,
		"ignoring error for /a: write /volume/a: no space left on device":                             errDiskFull,

		`Save(<data/60f1>) returned error, retrying after 1s: Write: sftp: "Failure" (SSH_FX_FAILURE)`: errUnwritable,
		"ssh: connect to host nas port 22: Connection refused":                                         errDown,

		"Load(<data/60f1>, 9, 0) returned error, retrying after 1s: read: connection reset by peer\n" +
			"ignoring error for /: id 10ca not found in repository": errDown,
		"Fatal: unable to open config file: Stat: The mount does not exist": nil,

		`{"message_type":"exit_error","code":10,"message":"Fatal: repository does not exist"}`:      ErrNoRepository,
		`{"message_type":"exit_error","code":12,"message":"Fatal: wrong password or no key found"}`: ErrWrongPassword,
	} {
		var m messages
		m.giveUp = func() {}
		for line := range strings.Lines(printed) {
			m.add([]byte(line))
		}
		require.Equal(t, want, errors.Unwrap(m.explain(1, errors.New("exit status 1"))), printed)
	}
}

func TestErrorsHaveNoSecretsAndNoEscapes(t *testing.T) {
	m := messages{secrets: []string{"the-secret-key", ""}}
	m.add([]byte("Fatal: the server says \x1b[2J the-secret-key"))
	require.EqualError(t, m.explain(1, errors.New("exit status 1")),
		"restic has failed: exit status 1 (restic: the server says [2J [secret])")
}

// The forms are those of internal/ui/backup/json.go in the sources of restic 0.14 and 0.18.
func TestOnlyFilesThatAreGoneMayBeLeftOut(t *testing.T) {
	for fields, want := range map[string]bool{
		`"item":".","error":{"Op":"lstat","Err":2}`:                          true,
		`"item":".","error":{"message":"open .: no such file or directory"}`: true,
		`"item":"gone","error":{}`:                                           true,
		`"item":".","error":{}`:                                              false,
		`"item":"caf\ufffd","error":{}`:                                      false,
		`"item":"gone","error":{"Op":"read","Err":5}`:                        false,
	} {
		s := skippedFiles{dir: t.TempDir()}
		for _, fields := range []string{fields, `"item":"other","error":{"Err":2}`} {
			s.take([]byte(`{"message_type":"error","during":"archival",` + fields + "}"))
		}
		require.Equal(t, want, s.onlyGone(), fields)
	}
}
