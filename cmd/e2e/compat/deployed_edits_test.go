package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/internal/testneed"
)

// An edit of app.txtar replaces only the tasks that it is about, and once it is deployed, nothing is left to do.
func TestEditReplacesOnlyItsService(t *testing.T) {
	testneed.Time(t)
	t.Parallel()
	for name, c := range map[string]struct{ file, old, new, replaced, note string }{
		"command":      {"compose.yml", "command: sleep 99999", "command: sleep 9", "plain", "runs through sh"},
		"variable":     {".env", "DB_", "TAG=2\nDB_", "web", "./app.ini is read-only"},
		"mounted file": {"app.ini", "x=1", "x=2", "files", ""},
		"database":     {"compose.yml", "--appendonly yes", "--appendonly no", "db-main", ""},
		"port":         {"compose.yml", "8090:", "8091:", "", ""},
		"password":     {".env", "example-example", "another-one", "", "orch secret rotate shop-db-password"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := upgraded(t, filepath.Join(unpackDeployed(t, "5521930"), "own-app"))
			file := filepath.Join(d.files, "shop", c.file)
			require.NoError(t, os.WriteFile(file, []byte(strings.Replace(e2e.Read(t, file), c.old, c.new, 1)), 0o600))
			plan, notes := planWith(t, d.run)
			var replaced []string
			for _, change := range plan.Changes {
				if change.Effect == api.EffectRollout {
					replaced = append(replaced, change.Name)
				}
			}
			require.Equal(t, c.replaced, strings.Join(replaced, " "), describeChanges(plan))
			require.Equal(t, name == "password", onlyHasNewDefaults(plan))
			require.Contains(t, notes, c.note)
			d.run(t, "run", "-d", "--force") // it fails to wait for the tasks
			d.settle(t)
			plan, _ = planWith(t, d.run)
			require.Empty(t, describeChanges(plan))
		})
	}
}
