package library

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A scenario is a situation in which a script deletes or overwrites something. Its code can use testdata/fixtures.sh.
type scenario struct {
	name    string
	prepare string // code that fills the folder volume
	action  string // code that runs the script

	result string // code that prints what the action has achieved
	want   string
	// invariant is code that must succeed after each failure. It covers what isn't in the volume's files.
	invariant string
	// isOneOff marks an action that isn't repeated at once. All others must then still reach the wanted result.
	isOneOff bool
}

// TestFailingCommands makes each call of an external command fail in turn. A script may then do less than usual, but it
// must not lose a file that it would have kept, and a second run must finish its work.
func TestFailingCommands(t *testing.T) {
	for _, c := range scenarios {
		t.Run(c.name, func(t *testing.T) {
			s := newSandbox(t)
			s.must(c.prepare + "\ncp -a volume prepared")
			before := readFiles(t, s.dir+"/volume")
			s.wrapCommands()

			messages := s.runFailing(c.action, "", 0)
			require.Equal(t, c.want, s.must(c.result), messages)
			require.NotContains(t, messages, "not found", "add that command to wrappedCommands")
			after := readFiles(t, s.dir+"/volume")
			calls, err := os.ReadDir(s.dir + "/calls")
			require.NoError(t, err)
			require.NotEmpty(t, calls)
			t.Logf("%d calls", len(calls))

			var repeatedOn []map[string][]byte // most failures leave the same files, and one second run is enough
			for _, call := range calls {
				for _, status := range failuresOf(call.Name()) {
					s.must("rm -rf volume tmp/*; cp -a prepared volume")
					messages := s.runFailing(c.action, call.Name(), status)
					now := readFiles(t, s.dir+"/volume")
					assert.Empty(t, lostFiles(before, after, now), messages)
					assert.NotContains(t, messages, "`orch volume restore`", "the data is intact")
					_, _, err := s.run("set -e\n" + c.invariant)
					assert.NoError(t, err, "%s\n%s", c.invariant, messages)

					isSame := func(files map[string][]byte) bool { return maps.EqualFunc(files, now, bytes.Equal) }
					if c.isOneOff || slices.ContainsFunc(repeatedOn, isSame) {
						continue
					}
					repeatedOn = append(repeatedOn, now)
					result, more, _ := s.run("(" + c.action + ") >&2\n" + c.result) // only the result counts
					assert.Equal(t, c.want, result, "%sThe second run:\n%s", messages, more)
				}
			}
		})
	}
}

// failuresOf returns the exit codes with which a call can fail.
func failuresOf(call string) []int {
	const killed = 137
	command, _, _ := strings.Cut(call, "#")
	switch command {
	case "grep": // 1 means that nothing matches
		return []int{2}
	case "pg_waldump": // 1 is also its usual code
		return []int{1, killed}
	}
	return []int{1}
}

// lostFiles returns the files whose content a run without failures keeps, under any name, but that are gone now.
func lostFiles(before, after, now map[string][]byte) (lost []string) {
	for name, content := range before {
		if isAt(now, name, content) {
			continue
		}
		shouldStay := isAt(after, name, content)
		shouldMove := isAnywhere(after, content)
		if shouldStay || (shouldMove && !isAnywhere(now, content)) {
			lost = append(lost, name)
		}
	}
	return lost
}

func isAt(files map[string][]byte, name string, content []byte) bool {
	found, exists := files[name]
	return exists && bytes.Equal(found, content)
}

func isAnywhere(files map[string][]byte, content []byte) bool {
	for _, found := range files {
		if bytes.Equal(found, content) {
			return true
		}
	}
	return false
}

// wrappedCommands are all that an action finds in its PATH.
const wrappedCommands = `cat chmod cp cut date df du echo find flock grep head ln ls mkdir mv od rm sed seq setsid sh
	sha256sum sleep sort stat sync tail timeout touch tr true truncate wc docker-entrypoint.sh mariadbd
	pg_archivecleanup pg_basebackup pg_ctl pg_verifybackup pg_waldump postgres psql`

// wrapCommands fills the folder failing with links to testdata/wrapper.sh.
func (s *sandbox) wrapCommands() {
	s.must("mkdir failing")
	for _, name := range strings.Fields(wrappedCommands) {
		require.NoError(s.t, os.Symlink("../wrapper.sh", filepath.Join(s.dir, "failing", name)))
	}
}

// runFailing runs code in which one call, such as "cat#2", ends with a status. It returns the code's error output.
func (s *sandbox) runFailing(code, call string, status int) string {
	const prologue = "rm -rf calls; mkdir calls; export REAL_PATH=$PATH; PATH=$top/failing\n"
	_, stderr, _ := s.run(prologue+code, "FAILING_CALL="+call, fmt.Sprint("FAILING_STATUS=", status)) // it may fail
	return stderr
}
