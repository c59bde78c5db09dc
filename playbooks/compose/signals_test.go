package compose_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpellingsOfAStopSignal(t *testing.T) {
	for given, want := range map[string]string{
		"15": "SIGTERM", "3": "SIGQUIT", "37": "SIGRTMIN+3", "usr1": "SIGUSR1", "SIGINT": "SIGINT",
	} {
		dir := t.TempDir()
		file := "name: shop\nservices: {web: {image: app:1, stop_signal: '" + given + "'}}\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yml"), []byte(file), 0o600))
		playbook, _ := imported(t, dir, "")
		require.Contains(t, playbook, `stop_signal = "`+want+`"`)
	}
}
