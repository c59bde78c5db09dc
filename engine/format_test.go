package engine_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/datadir"
	"orch/engine/state"
)

// Every release refuses a keys.json with a number that it doesn't know, so that number follows the cluster's format.
func TestFolderShowsItsFormat(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "keys.json")
	number := func(f state.Format) string { return fmt.Sprintf(`"Format": %d,`, f) }
	read := func() string {
		text, _ := os.ReadFile(path) // if it is missing, it lacks the number
		return string(text)
	}
	h := found(t, dir)
	isRecorded := func() bool { return strings.Contains(read(), number(state.FormatNewest)) }
	require.Eventually(t, isRecorded, time.Minute, 10*time.Millisecond)
	h.stop()
	recorded := read()

	newer := strings.Replace(recorded, number(state.FormatNewest), number(state.FormatNewest+1), 1)
	require.NoError(t, os.WriteFile(path, []byte(newer), 0o600))
	_, err := datadir.Open(dir)
	require.ErrorContains(t, err, "it needs a newer orch")

	require.NoError(t, os.WriteFile(path, []byte(recorded), 0o600))
	f, err := datadir.Open(dir)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.SetUnlockKey(datadir.NewUnlockKey()))
	require.True(t, isRecorded(), "locking the keys keeps the format")
	require.NoError(t, f.RemoveLogAndLayers())
	require.Contains(t, read(), number(state.FormatOriginal), "a worker may run an older orch")
}
