package playtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The folder has no Dockerfile, and no simulated node has the build's platform.
func TestSimulationsDoNotBuild(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"app.star": `stack("app", services = [service("web", image = build(".", platforms = ["arm64"]))])`,
		"app_test.star": `
def test_rollout(t):
    t.eq(t.plan("app.star").service("web").replicas, 1)
    t.eq(t.simulate("app.star").outcome("web"), "succeeded")
    t.eq(t.simulate("app.star", unhealthy = ["web@new"]).outcome("web"), "rolled_back")
`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var results []Result
	require.NoError(t, Run(t.Context(), []string{dir}, Options{MaxTime: unhurried}, func(r Result) {
		results = append(results, r)
	}))
	require.Len(t, results, 1)
	require.True(t, results[0].OK(), "%v", results[0].Err)
}
