package manage

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
)

func stackCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "stack", Short: "Inspect, stop, start, refresh, remove and roll back stacks"}
	cmd.AddCommand(stackLs(), stackPs(), stackStop(), stackStart(), stackRm(), stackReleases(), stackRollback(),
		stackRefresh(), stackPlaybook())
	return cmd
}

func stackLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List stacks", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.StackStatus, error) {
		r, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
		return r.GetStacks(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.StackStatus) *cli.Table {
		t := &cli.Table{Header: []string{"STACK", "RELEASE", "SERVICES", "STATE", "WHY"}}
		expires := slices.ContainsFunc(all, func(s *api.StackStatus) bool { return s.ExpiresAt != nil })
		if expires {
			t.Header = slices.Insert(t.Header, 4, "EXPIRES")
		}
		for _, s := range all {
			state, why := stackWhy(s)
			row := []string{s.Stack, strconv.FormatUint(s.Release, 10), strconv.Itoa(len(s.Services)), state}
			if expires {
				row = append(row, render.Deadline(s.ExpiresAt))
			}
			t.Add(append(row, why)...)
		}
		return t
	})
}

func stackReleases() *cobra.Command {
	cmd := &cobra.Command{
		Use: "releases STACK", Short: "List a stack's recent releases, newest first",
		Args: cli.Exactly("a stack"),
		Long: `List the releases of a stack that are kept, newest first. Commit subjects,
messages and the reason why a release did not succeed follow the table, on
standard error. Long values are shortened; -o wide shows everything in the
table, and adds the hash of the playbook's files.

If a release's new version has failed far more requests than the old one, its
reason says so, even if its outcome is "succeeded". JSON has the counts in
"regressions". If a rollout was rolled back for them, the reason can have two
sets of counts: the rollout's own, and the ones in "regressions".`,
	}
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.Release, error) {
		r, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: args[0]})
		return r.GetReleases(), err
	}
	return clients.ListCommand(cmd, fetch, releaseTable)
}

func releaseTable(all []*api.Release) *cli.Table {
	t := &cli.Table{Header: []string{
		"RELEASE", "OUTCOME", "CAUSE", "BY", "AGE", "PARAMS", "REASON", "BUNDLE", "COMMIT", "SOURCE",
	}}
	t.Compact = &cli.Compact{
		Columns: t.Header[:6], Shorten: []string{"CAUSE", "BY", "PARAMS"},
		Notes: []string{"SOURCE", "REASON"}, NotePrefix: "Release ",
	}
	for _, r := range all {
		reasons := rollout.RegressionTexts(r)
		if r.Reason != "" {
			reasons = slices.Insert(reasons, 0, rollout.Readable(r.Reason))
		}
		t.Add(strconv.FormatUint(r.Number, 10), render.ReleaseState(r), r.Cause, r.By, cli.Ago(r.CreatedAt),
			r.ParamsJson, strings.Join(reasons, "; "), cli.ShortID(r.BundleHash), render.CommitCell(r.Source),
			spec.SourceText(state.OwnSource(r)))
	}
	return t
}
