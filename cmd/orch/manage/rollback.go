package manage

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/internal/prose"
)

var rollbackRisks = []string{api.RiskEmptyData, api.RiskLockout, api.RiskNoCertificate, api.RiskSecondStack}

func stackRollback() *cobra.Command {
	var timeout time.Duration
	var flags paceFlags
	var secrets secretFlags
	var yes, data bool
	var accept []string
	cmd := &cobra.Command{
		Use: "rollback STACK [RELEASE]", Short: "Roll a stack back to an earlier release",
		Long: `Deploy an earlier release again, as a new release. Without a number, orch picks
the newest earlier release that succeeded and differs from the current one in
more than replica counts, restarts and the secrets that stay. Once it has
succeeded, repeat it to go back further.

` + paceHelp + `

` + secretsHelp + `

The release's sources, parameters and replica counts are used as they were, with
one exception: a running service keeps its count if an operator had scaled it to
0 in that release. A service with autoscale() keeps its count, too.

With --data, volumes go back to their snapshots from before the releases that
are undone; see rollout(snapshot) in ` + "`orch doc rollout`" + `. This drops what was
written since, and stops the affected tasks before the old version starts. If
only the code has gone back so far, --data takes just the data back. It shows
what would be dropped, and needs --yes without a terminal.

Prints the target first, and asks for confirmation on a terminal. Waits until
the stack has converged.`,
		Args: cobra.MatchAll(cli.AtLeastOne("a stack"), cli.UpTo(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			pace, err := flags.pace()
			if err != nil {
				return err
			}
			request := &api.RollbackStackRequest{
				Stack: args[0], Confirm: true, Data: data, Pace: pace, Secrets: secrets.all, KeepSecrets: secrets.none,
				Accept: accept,
			}
			if len(args) == 2 {
				n, err := strconv.ParseUint(args[1], 10, 64)
				if err != nil || n == 0 {
					return cli.Exit(2, fmt.Sprintf("orch: %q is not a release number; "+
						"`orch stack releases %s` lists them", args[1], args[0]))
				}
				request.Release = n
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
				if err := secrets.check(cmd, client); err != nil {
					return err
				}
				return rollBackStack(cmd, client, request, flags, yes, timeout)
			})(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&data, "data", false, "also take volumes back to their snapshots")
	flags.add(cmd)
	secrets.add(cmd)
	timeoutFlag(cmd, &timeout)
	cli.YesFlag(cmd, &yes)
	cli.AcceptFlag(cmd, &accept, rollbackRisks...)
	return cmd
}

// rollBackStack previews a rollback with request, asks for confirmation, and then starts and follows it.
func rollBackStack(
	cmd *cobra.Command, client clients.Cluster, request *api.RollbackStackRequest, flags paceFlags, yes bool,
	timeout time.Duration,
) error {
	data := request.Data
	preview, err := clients.Call(cmd.Context(), client.RollbackStack, request)
	if err == nil {
		err = flags.check(cmd, preview)
	}
	if err != nil {
		return err
	}
	if err := confirmStackRollback(cmd, client, yes, data, preview); err != nil {
		return err
	}
	// Name the release that was shown, as the default may have changed while the question was open.
	request.Release, request.Confirm = preview.Repeats, false
	request.Accept = append(request.Accept, confirmedRisks(cmd, yes, preview)...)
	r, err := clients.Call(cmd.Context(), client.RollbackStack, request)
	if err != nil {
		return err
	}
	if data && len(r.Snapshots) == 0 { // an older engine has become the leader since the preview
		return fmt.Errorf("only the code goes back, in release %d: %w", r.Release, errIgnoresData)
	}
	r.Source = nil // it was printed with the target
	err = follow(cmd, client, r, timeout)
	if err != nil && !data && len(preview.Snapshots) > 0 {
		offerSnapshots(cmd, client, preview) // the old version may have refused the data
	}
	return err
}

func serviceRollback() *cobra.Command {
	var timeout time.Duration
	var flags paceFlags
	var secrets secretFlags
	var yes bool
	var accept []string
	cmd := &cobra.Command{
		Use: "rollback STACK/SERVICE", Short: "Roll one service back to an earlier release", Args: cli.ServiceArg,
		Long: `Deploy what an earlier release declared for one service, but keep its replica
count. The other services of its stack don't change, unless --secrets takes back
a secret that they use too. Once it has succeeded, repeat it to go back further.
Prints the target first, and asks for confirmation on a terminal. Waits until
the service has converged.

` + paceHelp + "\n\n" + secretsHelp,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			pace, err := flags.pace()
			if err != nil {
				return err
			}
			if err := secrets.check(cmd, client); err != nil {
				return err
			}
			request := &api.RollbackServiceRequest{
				Service: args[0], Confirm: true, Pace: pace, Secrets: secrets.all, KeepSecrets: secrets.none,
				Accept: accept,
			}
			preview, err := clients.Call(cmd.Context(), client.RollbackService, request)
			if err == nil {
				err = flags.check(cmd, preview)
			}
			if err != nil {
				return err
			}
			question := fmt.Sprintf("Roll %s back to what release %d declares?", args[0], preview.Repeats)
			if err := confirmRollback(cmd, client, yes, "service "+args[0], preview, question); err != nil {
				return err
			}
			request.Confirm = false
			request.Accept = append(request.Accept, confirmedRisks(cmd, yes, preview)...)
			request.ExpectedRelease = preview.Repeats // the target may have changed while the question was open
			r, err := clients.Call(cmd.Context(), client.RollbackService, request)
			if err != nil {
				return err
			}
			r.Source = nil // it was printed with the target
			return follow(cmd, client, r, timeout)
		}),
	}
	flags.add(cmd)
	secrets.add(cmd)
	timeoutFlag(cmd, &timeout)
	cli.YesFlag(cmd, &yes)
	cli.AcceptFlag(cmd, &accept, rollbackRisks...)
	return cmd
}

// confirmedRisks returns the names of the risks that an operator has seen and confirmed on a terminal.
func confirmedRisks(cmd *cobra.Command, yes bool, preview *api.ApplyResponse) []string {
	if yes || cli.Terminal(cmd) == nil {
		return nil
	}
	return draft.NamesOf(preview.Risks)
}

// confirmStackRollback is confirmRollback for a stack, with what becomes of its data.
func confirmStackRollback(
	cmd *cobra.Command, client clients.Cluster, yes, data bool, preview *api.ApplyResponse,
) error {
	if data && len(preview.Snapshots) == 0 {
		return errIgnoresData
	}
	if err := printTarget(cmd, client, "stack "+preview.Stack, preview); err != nil {
		return err
	}
	out, question := cmd.ErrOrStderr(), fmt.Sprintf("Roll stack %s back to release %d", preview.Stack, preview.Repeats)
	if !data {
		mentionSnapshots(out, preview)
		return askAboutPreview(cmd, yes, preview, question+"?")
	}
	printChanges(out, preview)
	printDropped(out, preview.Snapshots)
	return cli.Confirm(cmd, yes, question+", with its data?")
}

// confirmRollback prints the release that a rollback of what goes to, from its preview. On a terminal, it also prints
// the changes and asks the question, unless yes is set.
func confirmRollback(
	cmd *cobra.Command, client clients.Cluster, yes bool, what string, preview *api.ApplyResponse, question string,
) error {
	if err := printTarget(cmd, client, what, preview); err != nil {
		return err
	}
	return askAboutPreview(cmd, yes, preview, question)
}

func printTarget(cmd *cobra.Command, client clients.Cluster, what string, preview *api.ApplyResponse) error {
	r, err := clients.Call(cmd.Context(), client.ListReleases, &api.ListReleasesRequest{Stack: preview.Stack})
	if err != nil {
		return err
	}
	out, target := cmd.ErrOrStderr(), fmt.Sprintf("release %d", preview.Repeats)
	if i := slices.IndexFunc(r.Releases, func(r *api.Release) bool { return r.Number == preview.Repeats }); i >= 0 {
		r := r.Releases[i]
		target += fmt.Sprintf(" (%s, by %s, %s ago)", r.Cause, r.By, cli.Ago(r.CreatedAt))
	}
	fmt.Fprintf(out, "Rollback target for %s: %s.\n", what, term.Line(target))
	render.PrintSource(out, preview.Source)
	printLaterReleases(out, r.Releases, preview.Repeats)
	return nil
}

// printLaterReleases lists the releases after the target of a rollback, unless that is simply the previous one.
// releases has the newest first.
func printLaterReleases(out io.Writer, releases []*api.Release, target uint64) {
	var later []string
	for _, r := range slices.Backward(releases) {
		if r.Number > target {
			later = append(later, fmt.Sprintf("%d (%s)", r.Number, r.Cause))
		}
	}
	if len(later) > 1 {
		fmt.Fprintf(out, "This goes back past releases %s.\n", term.Line(prose.List(later)))
	}
}

// askAboutPreview asks on a terminal. If a service would start without its data, a script needs --yes, too.
func askAboutPreview(cmd *cobra.Command, yes bool, preview *api.ApplyResponse, question string) error {
	if !yes && slices.ContainsFunc(preview.Detached, (*api.DetachedData).GetStartsEmpty) {
		printChanges(cmd.ErrOrStderr(), preview)
		return cli.Confirm(cmd, false, question)
	}
	return cli.ConfirmInteractive(cmd, yes, func() (string, error) {
		printChanges(cmd.ErrOrStderr(), preview)
		return question, nil
	})
}

func printChanges(out io.Writer, preview *api.ApplyResponse) {
	render.PrintChanges(out, preview.Changes)
	render.PrintDetached(out, preview.Detached, false)
	for _, w := range preview.Warnings {
		fmt.Fprintln(out, w)
	}
}
