package manage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/verdict"
)

// restoreAdviceTimeout limits each request that only serves to add advice to a failure.
const restoreAdviceTimeout = 5 * time.Second

func stackRefresh() *cobra.Command {
	var timeout time.Duration
	var yes, dryRun bool
	var accept []string
	cmd := &cobra.Command{
		Use: "refresh STACK [SERVICE...]", Short: "Install the newer images of a stack's tags",
		Long: `Ask the registries where the stack's tags point now, and install the newer
images as one release. It needs no playbook, and the next deployment keeps the
new images. Each service rolls out by its own update policy.

With services, only their tags are refreshed. Other services, sidecars and jobs
with the same tags get the new images too. Images that the playbook pins by
digest, local images and builds stay as they are. To rebuild the latter, deploy
the playbook with --refresh SERVICE.

A service's volumes get a snapshot before its new image starts. Host folders
don't, so the plan warns of those that it writes to.

On a terminal, it shows the plan, asks for confirmation, and installs exactly
the images that it has shown. Waits until the stack has converged. Exits with 0
if there is nothing to install.`,
		Example: `  orch stack refresh shop --dry-run
  orch stack refresh shop db`,
		Args: cli.AtLeastOne("a stack"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains([]string{".star", ".yaml", ".yml"}, path.Ext(args[0])) {
				return cli.Exit(2, "orch: stack refresh takes the name of a stack, not its file: "+
					"`orch stack ls` lists the names")
			}
			if stack, service, isID := strings.Cut(args[0], "/"); isID {
				return cli.Exit(2, fmt.Sprintf("orch: write the stack and its service as two arguments: "+
					"`orch stack refresh %s %s`", stack, service))
			}
			request := &api.RefreshStackRequest{Stack: args[0], DryRun: true, Accept: accept}
			for _, service := range args[1:] {
				request.Services = append(request.Services, strings.TrimPrefix(service, args[0]+"/"))
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
				plan, err := clients.Call(cmd.Context(), client.RefreshStack, request)
				switch {
				case err != nil:
					return err
				case len(plan.Images) == 0:
					return reportNothingToRefresh(cmd, request, plan)
				case dryRun:
					printChanges(cmd.OutOrStdout(), plan)
					return nil
				}
				return installRefresh(cmd, client, request, plan, yes, timeout)
			})(cmd, args)
		},
	}
	timeoutFlag(cmd, &timeout)
	dryRunFlag(cmd, &dryRun)
	cli.YesFlag(cmd, &yes)
	cli.AcceptFlag(cmd, &accept, api.RiskNoSnapshot)
	return cmd
}

// reportNothingToRefresh prints the result of a plan without images. Its warnings name those that weren't checked.
func reportNothingToRefresh(cmd *cobra.Command, request *api.RefreshStackRequest, plan *api.ApplyResponse) error {
	printLines(cmd.OutOrStdout(), plan.Warnings)
	what := "stack " + request.Stack
	if len(request.Services) > 0 {
		what = strings.Join(request.Services, ", ") + " in " + what
	}
	return cli.Report(cmd, nil, "Nothing to refresh: no tag has a newer image for %s.", what)
}

func printLines(out io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintln(out, term.Line(line))
	}
}

// installRefresh asks on a terminal, and then installs the images of a plan and follows the release.
func installRefresh(
	cmd *cobra.Command, client clients.Cluster, request *api.RefreshStackRequest, plan *api.ApplyResponse, yes bool,
	timeout time.Duration,
) error {
	question := fmt.Sprintf("Install the newer images in stack %s?", plan.Stack)
	if err := askAboutPreview(cmd, yes, plan, question); err != nil {
		return err
	}
	// Name the images that were shown, as a tag may have moved again while the question was open.
	request.DryRun = false
	for _, image := range plan.Images {
		request.Images = append(request.Images, image.Resolved)
	}
	r, err := clients.Call(cmd.Context(), client.RefreshStack, request)
	if err != nil {
		return err
	}
	// Only the plan has looked at the tags that stay, and without a terminal it wasn't shown.
	for _, warning := range plan.Warnings {
		if !slices.Contains(r.Warnings, warning) {
			r.Warnings = append(r.Warnings, warning)
		}
	}
	err = follow(cmd, client, r, timeout)
	if failure, ok := errors.AsType[*cli.ExitError](err); ok {
		if advice := restoreAdviceFor(cmd.Context(), client, r.Stack, r.Release); advice != "" {
			failure.Text += "\n" + advice
		}
	}
	return err
}

// restoreAdviceFor is restoreAdvice for a release, as long as that is its stack's newest.
func restoreAdviceFor(ctx context.Context, client clients.Cluster, stack string, release uint64) string {
	ctx, cancel := context.WithTimeout(ctx, restoreAdviceTimeout)
	defer cancel()
	r, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return "" // the failure is worth reporting without it, and doctor has it too
	}
	i := slices.IndexFunc(r.Stacks, func(s *api.StackStatus) bool { return s.Stack == stack && s.Release == release })
	if i < 0 {
		return ""
	}
	return restoreAdvice(ctx, client, r.Stacks[i])
}

// restoreAdvice returns a sentence on how to return to the backups from before a refresh that has failed, or "".
func restoreAdvice(ctx context.Context, client clients.Cluster, s *api.StackStatus) string {
	if !verdict.MayNeedRestore(s) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, restoreAdviceTimeout)
	defer cancel()
	r, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: s.Stack})
	if err != nil {
		return ""
	}
	advice := verdict.RestoreAdvice(s, r.Releases)
	if advice == "" {
		return ""
	}
	return strings.ToUpper(advice[:1]) + term.Line(advice[1:]) + "."
}
