package compose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestartPolicyOfAJobIsNoted(t *testing.T) {
	for condition, isNoted := range map[string]bool{"on-failure": true, "none": false} {
		dir := t.TempDir()
		file := "name: shop\nservices:\n  seed:\n    image: app:1\n" +
			"    deploy: {mode: replicated-job, restart_policy: {condition: " + condition + "}}\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yml"), []byte(file), 0o600))
		playbook, notes := imported(t, dir, "")
		require.NotContains(t, playbook, "retries")
		require.Equal(t, isNoted, strings.Contains(notes, "restart_policy is left out"), notes)
	}
}
