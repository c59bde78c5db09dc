package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/bootstrap"
)

func TestRetryKeepsTheFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	cmd, f := &cobra.Command{}, &bootstrapFlags{reset: true}
	cmd.SetContext(t.Context())
	cmd.SetErr(&out)
	cmd.Flags().String("data-dir", "/var/lib/orch", "")
	cmd.Flags().String("bin-dir", "/usr/local/bin", "")
	require.NoError(t, cmd.Flags().Set("data-dir", "/opt/data"))
	require.NoError(t, f.writeFailed(cmd, "hosts.txt", &bootstrap.Result{Failed: []*bootstrap.Host{{Line: "n4"}}}))
	require.Contains(t, out.String(), "--reset --data-dir /opt/data hosts.failed.txt")
}

// The hosts whose turn had not come haven't failed, so a retry of the failed ones would leave them out.
func TestInterruptedBootstrapIsRepeatedWithAllHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out strings.Builder
	cmd, f := &cobra.Command{}, &bootstrapFlags{reset: true}
	cmd.SetContext(ctx)
	cmd.SetErr(&out)
	require.NoError(t, f.writeFailed(cmd, "hosts.txt", &bootstrap.Result{Failed: []*bootstrap.Host{{Line: "n4"}}}))
	require.Contains(t, out.String(), "run the same command again")
	require.NoFileExists(t, failedFile)
}

func TestTheRetryKeepsAllFlags(t *testing.T) {
	cmd, f := &cobra.Command{Use: "bootstrap"}, &bootstrapFlags{}
	f.flags(cmd)
	cmd.Flags().String("cluster", "", "")
	require.NoError(t, cmd.ParseFlags([]string{"-F", "my config", "--accept-new", "--cluster", "prod"}))
	require.Equal(t, "bootstrap --accept-new --cluster prod --ssh-config 'my config' hosts.failed.txt",
		f.retryCommand(cmd, &bootstrap.Result{}))
	require.Equal(t, "bootstrap --join prod --accept-new --ssh-config 'my config' hosts.failed.txt",
		f.retryCommand(cmd, &bootstrap.Result{Cluster: "prod"}))
}

func TestTheRetryOfARefusedResetHasTheMissingFlags(t *testing.T) {
	cmd, f := &cobra.Command{Use: "bootstrap"}, &bootstrapFlags{reset: true}
	require.Equal(t, "bootstrap --reset --data-dir /opt/data hosts.failed.txt",
		f.retryCommand(cmd, &bootstrap.Result{MissingFlags: "--data-dir /opt/data"}))
}

func TestOnlyAFinishedRetrySaysThatItsFileCanGo(t *testing.T) {
	note := func(f *bootstrapFlags, inventory string) string {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetErr(&out)
		f.noteFinishedRetry(cmd, inventory)
		return out.String()
	}
	require.Contains(t, note(&bootstrapFlags{}, failedFile), "you can delete that file")
	require.Empty(t, note(&bootstrapFlags{}, "hosts.txt"))
	dryRun := &bootstrapFlags{}
	dryRun.DryRun = true
	require.Empty(t, note(dryRun, failedFile))
}
