package manage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func secretRotate() *cobra.Command {
	var from string
	var dryRun bool
	var accept []string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Give a secret a new value, and update the services that use it",
		Long: `Give a secret a new value. The services that use it are updated in a new
release, in dependency order, each according to its update policy. If that
fails, they roll back and the previous value becomes current again.

NAME is a cluster secret; use STACK/NAME for a stack's secret. Generated secrets
get a new random value, unless --from is given. If several stacks use a secret,
the cluster updates them one after the other, even if this command exits;
` + "`orch secret watch NAME`" + ` follows it again.`,
		Example: "  orch secret rotate api-token --from token.txt\n  orch secret rotate shop/db-password",
		Args:    cli.Exactly("a secret"),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := &api.RotateSecretRequest{Name: args[0], Confirm: true, Accept: accept}
			if from != "" {
				value, err := readSecret(cmd, from)
				if err != nil {
					return err
				}
				if len(value) == 0 {
					return cli.Exit(2, fmt.Sprintf("orch: the new value of secret %q is empty", args[0]))
				}
				request.Value = value
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
				plan, err := clients.Call(cmd.Context(), client.RotateSecret, request)
				if err != nil {
					return err
				}
				defer noteSkipped(cmd, client, args[0])
				if dryRun {
					printRotation(cmd, args[0], plan)
					return nil
				}
				if len(plan.Releases) > 1 {
					printRotationWarnings(cmd, plan) // the steps that are followed have none
					return rotateInSeveral(cmd, client, request, timeout)
				}
				return rotateInOne(cmd, client, request, plan, timeout)
			})(cmd, args)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "read the new value from this `file`, or from standard input with -")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show which services would be updated")
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData, api.RiskLockout)
	timeoutFlag(cmd, &timeout)
	return cmd
}

// noteSkipped names the stacks that a rotation of a cluster's secret leaves on its old value, because they are about to
// switch to their own.
func noteSkipped(cmd *cobra.Command, client clients.Cluster, name string) {
	all, err := clients.Call(cmd.Context(), client.ListSecrets, &api.ListSecretsRequest{})
	if err != nil {
		return // `orch doctor` has the same notes
	}
	for _, s := range all.Secrets {
		if s.Name == name && s.Stack != "" && s.Note != "" {
			printSecretNote(cmd, "one stack keeps the old value: "+s.Note)
		}
	}
}

// printRotation prints what a rotation would change.
func printRotation(cmd *cobra.Command, name string, plan *api.RotateSecretResponse) {
	out, changes := cmd.OutOrStdout(), 0
	for _, r := range plan.Releases {
		changes += len(r.Changes)
		if len(r.Changes) > 0 {
			fmt.Fprintf(out, "Stack %s, release %d -> %d:\n", r.Stack, r.Release, r.Release+1)
			render.PrintChanges(out, r.Changes)
		}
	}
	printRotationWarnings(cmd, plan)
	switch {
	case changes == 0 && plan.Digest == plan.Replaced:
		fmt.Fprintf(out, "Secret %s already has this value.\n", name)
	case changes == 0:
		fmt.Fprintf(out, "No service uses secret %s.\n", name)
	}
	fmt.Fprintln(out, "Nothing was changed (--dry-run).")
}

func printRotationWarnings(cmd *cobra.Command, plan *api.RotateSecretResponse) {
	for _, r := range plan.Releases {
		for _, warning := range r.Warnings {
			fmt.Fprintln(cmd.OutOrStdout(), warning)
		}
	}
}

// rotateInSeveral has the cluster rotate a secret through its stacks, and follows that.
func rotateInSeveral(
	cmd *cobra.Command, client clients.Cluster, request *api.RotateSecretRequest, timeout time.Duration,
) error {
	start := &api.StartSecretRotationRequest{Name: request.Name, Value: request.Value, Accept: request.Accept}
	out, err := clients.Call(cmd.Context(), client.StartSecretRotation, start)
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return fmt.Errorf("several stacks use secret %s, and not all engines can rotate it through them yet: "+
			"upgrade them with `orch upgrade`, or run this command with the cluster's version of orch; "+
			"nothing was changed", request.Name)
	}
	if err != nil {
		return err
	}
	f := rotationFollower{
		Command: cmd, client: client, timeout: timeout, started: out.Rotation,
		status: render.WatchRotation(client, request.Name),
	}
	return f.follow(0)
}

// rotateInOne rotates a secret that at most one stack uses. That is a single release, which needs no further steps.
func rotateInOne(
	cmd *cobra.Command, client clients.Cluster, request *api.RotateSecretRequest, plan *api.RotateSecretResponse,
	timeout time.Duration,
) error {
	request.Confirm = false // with it, the request is a dry run
	if len(plan.Releases) > 0 {
		request.Stack = plan.Releases[0].Stack
	}
	out, err := clients.Call(cmd.Context(), client.RotateSecret, request)
	if err != nil {
		return err
	}
	changed := out.Digest != out.Replaced
	if len(plan.Releases) == 0 {
		if changed {
			return cli.Report(cmd, nil, "Secret %s has its new value; no service uses it.", request.Name)
		}
		return reportRotated(cmd, request.Name, out.Digest, changed)
	}
	release := out.Releases[0]
	if err := follow(cmd, client, release, timeout); err != nil {
		if isRolledBack(cmd.Context(), client, release) {
			reportReturned(cmd, request.Name, out.Replaced)
		}
		return err
	}
	// After `orch secret create --replace`, the secret has the value already, but its services only get it here.
	return reportRotated(cmd, request.Name, out.Digest, changed || release.Changed)
}

// isRolledBack reports whether a release has ended by its rollback.
func isRolledBack(ctx context.Context, client clients.Cluster, a *api.ApplyResponse) bool {
	all, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: a.Stack})
	return err == nil && slices.ContainsFunc(all.Releases, func(r *api.Release) bool {
		return r.Number == a.Release && r.Outcome == api.OutcomeRolledBack
	})
}

func reportRotated(cmd *cobra.Command, name, digest string, changed bool) error {
	if !changed {
		return cli.Report(cmd, nil, "Secret %s already has this value: nothing was changed.", name)
	}
	return cli.Report(cmd, nil, "Secret %s has its new value, version %s.", name, render.ShortDigest(digest))
}

func reportReturned(cmd *cobra.Command, name, digest string) {
	fmt.Fprintf(cmd.ErrOrStderr(), "Secret %s is back to its previous value, version %s.\n",
		name, render.ShortDigest(digest))
}
