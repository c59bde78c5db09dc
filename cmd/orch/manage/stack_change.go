package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/verdict"
)

func stackStop() *cobra.Command {
	return &cobra.Command{
		Use: "stop STACK", Short: "Stop a stack's tasks and keep its releases",
		Long: `Stop all tasks of a stack; services stop before their dependencies. Releases,
secrets and volumes are kept: ` + "`orch stack start`" + ` or the next ` + "`orch deploy`" + `
starts the stack again.`,
		Args: cli.Exactly("a stack"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			err := endStack(cmd, client, &api.SetStackRequest{Name: args[0], Action: api.StackStop})
			return cli.Report(cmd, err, "Stack %s is stopped: `orch stack start %s` starts it again.", args[0], args[0])
		}),
	}
}

func stackStart() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "start STACK", Short: "Start a stopped stack", Args: cli.Exactly("a stack"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.SetStackRequest{Name: args[0], Action: api.StackStart}
			r, err := clients.Call(cmd.Context(), client.SetStack, request)
			if err != nil {
				return err
			}
			for _, warning := range r.Warnings {
				fmt.Fprintln(cmd.OutOrStdout(), warning)
			}
			progress := render.NewProgress(cmd.OutOrStdout(), "text")
			progress.Place = cli.Place(cmd)
			goal := render.GoalOf(cmd, verdict.Started)
			return render.WatchStack(cmd.Context(), client, args[0], 0, goal, render.TimeoutOf(cmd, timeout), progress)
		}),
	}
	timeoutFlag(cmd, &timeout)
	return cmd
}

func stackRm() *cobra.Command {
	var yes, force bool
	var accept []string
	cmd := &cobra.Command{
		Use: "rm STACK", Short: "Remove a stack: its tasks, networks and releases",
		Long: `Stop the tasks of a stack and delete it with its releases and secrets. A stack
can't be removed while services in other stacks use one of its networks. Asks
for confirmation on a terminal.

Volumes are kept; those declared with on_remove = "delete" go to the trash for
48 hours. Generated secrets are kept as long as one of the stack's volumes is,
so that a database still accepts its password when the stack is deployed again.
If the stack has a ttl, all volumes that orch created for it go to the trash,
and their backups expire with them. Secrets that you created as STACK/NAME are
kept; for a stack with a ttl, they expire after 30 days. The command lists what
stays, because the next stack of this name gets it.`,
		Args: cli.Exactly("a stack"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			question := func() (string, error) { return removalQuestion(cmd.Context(), client, args[0]) }
			if err := cli.ConfirmInteractive(cmd, yes, question); err != nil {
				return err
			}
			notes, err := guestNotes(cmd.Context(), client, args[0])
			if err != nil {
				return err
			}
			request := &api.SetStackRequest{Name: args[0], Action: api.StackRemove, Force: force, Accept: accept}
			if err := endStack(cmd, client, request); err != nil {
				return err
			}
			for _, line := range append(notes, volumeNotes(cmd, client, args[0])...) {
				fmt.Fprintln(cmd.OutOrStdout(), line)
			}
			defer render.PrintLeftovers(cmd.Context(), cmd.ErrOrStderr(), client,
				"Whoever deploys a stack of this name next gets what stays, unless you remove it:", args[0])
			return cli.Report(cmd, nil, "Stack %s is removed.", args[0])
		}),
	}
	cli.YesFlag(cmd, &yes)
	forceFlag(cmd, &force)
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData)
	return cmd
}

// forceFlag adds --force to a command that removes services.
func forceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "remove it even if services in other stacks refer to it")
}

// removalQuestion returns the question before a stack is removed. It names the volumes that go to the trash.
func removalQuestion(ctx context.Context, client clients.Cluster, stack string) (string, error) {
	tasks, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Stack: stack, Consoles: true})
	if err != nil {
		return "", err
	}
	releases, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: stack})
	if err != nil {
		return "", err
	}
	running := cli.Counted(len(tasks.Tasks), "running task")
	text := fmt.Sprintf("Remove stack %s with %s, its releases and secrets", stack, running)
	var volumes []string
	if len(releases.Releases) > 0 {
		newest := releases.Releases[0].Spec
		for _, v := range newest.GetVolumes() {
			expiresWithStack := newest.Ttl != nil && !v.External
			if v.OnRemove == api.OnRemoveDelete || expiresWithStack {
				volumes = append(volumes, v.Name)
			}
		}
	}
	if len(volumes) > 0 {
		text += fmt.Sprintf(", and move %s %s to the trash", cli.Plural(len(volumes), "volume"),
			strings.Join(volumes, ", "))
	}
	return text + "?", nil
}

// volumeNotes returns lines about the volumes that a removed stack has left.
func volumeNotes(cmd *cobra.Command, client clients.Cluster, stack string) (lines []string) {
	ids := func(trash bool) (all []string) {
		request := &api.ListVolumesRequest{Stack: stack, Trash: trash}
		r, err := clients.Call(cmd.Context(), client.ListVolumes, request)
		if err != nil { // the stack is removed all the same
			if code := connect.CodeOf(err); code != connect.CodeNotFound && code != connect.CodeUnimplemented {
				fmt.Fprintln(cmd.ErrOrStderr(), "orch: cannot list the stack's volumes: "+clients.Explain(err))
			}
			return nil
		}
		for _, v := range r.Volumes {
			if v.Row.GetKind() == api.VolumeManaged && v.Row.InTrash() == trash && !v.Row.Trash.GetPurge() {
				all = append(all, v.Id)
			}
		}
		return slices.Compact(all)
	}
	kept := ids(false)
	trashed := slices.DeleteFunc(ids(true), func(id string) bool { return slices.Contains(kept, id) }) // older copies
	if len(kept) > 0 {
		lines = append(lines, fmt.Sprintf("Kept, with any generated secrets: %s %s; `orch volume rm` removes a volume.",
			cli.Plural(len(kept), "volume"), strings.Join(kept, ", ")))
	}
	if len(trashed) > 0 {
		lines = append(lines, fmt.Sprintf("In the trash: %s %s; `orch volume undelete` restores a volume.",
			cli.Plural(len(trashed), "volume"), strings.Join(trashed, ", ")))
	}
	return lines
}

// guestNotes returns a line for each container of somebody else on the networks of a stack. Their Docker networks can't
// be removed with the stack.
func guestNotes(ctx context.Context, client clients.Cluster, stack string) ([]string, error) {
	nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, n := range nodes.Nodes {
		for _, runtime := range n.Facts.GetRuntimes() {
			for _, g := range runtime.Guests {
				if strings.HasPrefix(g.Network, stack+"/") {
					lines = append(lines, fmt.Sprintf(
						"Network %s stays on node %s while container %s is on it: docker network disconnect -f %s %s",
						g.Network, n.Name, g.Container, g.DockerNetwork, g.Container))
				}
			}
		}
	}
	return lines, nil
}

// endStack stops or removes a stack and waits until its tasks have ended.
func endStack(cmd *cobra.Command, client clients.Cluster, request *api.SetStackRequest) error {
	if _, err := clients.Call(cmd.Context(), client.SetStack, request); err != nil {
		return err
	}
	return render.AwaitStopped(cmd.Context(), client, request.Name, 0, cmd.ErrOrStderr())
}

// timeoutFlag adds --timeout to a command that waits for a release.
func timeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", 10*time.Minute, "stop waiting after this `time`; 0 waits forever")
}

// follow prints the progress of a new release until it has converged. It returns at once if the stack is stopped.
func follow(cmd *cobra.Command, client clients.Cluster, r *api.ApplyResponse, timeout time.Duration) error {
	progress := render.NewProgress(cmd.OutOrStdout(), "text")
	progress.Place = cli.Place(cmd)
	progress.Release(r)
	if r.Stopped {
		return reportStopped(cmd, r.Stack)
	}
	goal := render.GoalOf(cmd, verdict.Released)
	return render.WatchStack(cmd.Context(), client, r.Stack, r.Release, goal, render.TimeoutOf(cmd, timeout), progress)
}

func reportStopped(cmd *cobra.Command, stack string) error {
	return cli.Report(cmd, nil, "Stack %s is stopped: `orch stack start %[1]s` starts it.", stack)
}
