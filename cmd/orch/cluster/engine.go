package cluster

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
)

func engineCommand() *cobra.Command {
	var listen string
	cmd := &cobra.Command{
		Use:   "engine",
		Short: "Run a one-host cluster in the foreground, without deploying",
		Long: `Run an engine and an agent on this machine until it is stopped by a signal. If
this machine is in no cluster, it becomes a cluster of one. Tasks keep running
when this command ends and are adopted, not restarted, when it starts again, so
it can be supervised and upgraded like any other daemon. It logs to standard
error.`,
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error { return runStandalone(cmd.Context(), listen) },
	}
	cmd.Flags().StringVar(&listen, "listen", "", "`address` of the TLS port (default 127.0.0.1 and a free port)")
	return local.LinuxOnly(cmd)
}

// runStandalone runs a cluster of one in the foreground. If its stacks are stopped, it cleans up before it exits.
func runStandalone(ctx context.Context, listen string) error {
	host, err := local.Launch(ctx, local.Options{Listen: listen, Log: os.Stderr})
	if err != nil {
		return err
	}
	defer host.Close()
	select {
	case <-ctx.Done():
		host.CleanUp(context.WithoutCancel(ctx))
		return nil
	case err := <-host.Failed:
		return host.CleanUpIfLeft(err)
	}
}

func agentCommand() *cobra.Command {
	var dir string
	var noAgent bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run this host's engine or worker in the foreground",
		Long: `Run this host's agent and, if the host is an engine, its engine until it is
stopped by a signal. The host must have joined (` + "`orch join`" + `) or created
(` + "`orch cluster init`" + `) a cluster; both start this command in the background, and
so do unit files. Tasks keep running when it ends. It logs to standard error.`,
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := useHome(dir); err != nil {
				return err
			}
			home, err := clients.DataDir()
			if err != nil {
				return err
			}
			if !noAgent && isStandalone(home) {
				return runStandalone(cmd.Context(), "")
			}
			return runDaemon(cmd.Context(), home, noAgent)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "data `folder` of this host (default $ORCH_HOME)")
	cmd.Flags().BoolVar(&noAgent, "no-agent", false, "only run the engine, no tasks")
	return local.LinuxOnly(cmd)
}

// isStandalone reports whether the data folder holds a cluster that `orch run` has created, which has no name to show.
func isStandalone(home string) bool {
	return membership(home) != nil && clients.LocalTarget().Cluster == ""
}

// useHome makes dir the data folder of this process, unless it is "".
func useHome(dir string) error {
	if dir == "" {
		return nil
	}
	return os.Setenv("ORCH_HOME", dir)
}

// runDaemon runs the daemon of a data folder in the foreground, until ctx ends or the daemon does.
func runDaemon(ctx context.Context, dir string, noAgent bool) error {
	d, err := local.OpenDaemon(dir, os.Stderr, noAgent)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Run(ctx); ctx.Err() == nil {
		return d.CleanUpIfLeft(err)
	}
	return nil
}
