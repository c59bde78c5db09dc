package manage

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/verdict"
)

func statusCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "status [STACK]", Short: "Show an overview of the cluster, or of one stack", Args: cli.UpTo(1),
		Long: `Show the cluster's engines and nodes, and the state of each stack. With a stack,
show its health (whether it serves), how its last change is going, and the state
of each of its services. -o json prints the stacks with their services.

The exit code is 0 even if something is wrong; use ` + "`orch doctor`" + ` as a check.`,
		Example: "  orch status\n  orch status shop",
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.CheckOutput(output, "text", "json"); err != nil {
			return err
		}
		name := strings.Join(args, "")
		if stack, _, ok := strings.Cut(name, "/"); ok {
			return cli.Exit(2, fmt.Sprintf("orch: %q is not a stack: use `orch status %s` or `orch explain %s`",
				name, stack, name))
		}
		client, err := clients.Connect(cmd.Context())
		if err != nil {
			return err
		}
		r, err := clients.Call(cmd.Context(), client.ListServices, &api.ListServicesRequest{Stack: name})
		switch {
		case err != nil:
			return err
		case output == "json":
			return cli.PrintMessage(cmd, r)
		case name != "" && len(r.Stacks) == 1:
			return printStackStatus(cmd, client, r.Stacks[0])
		}
		if err := printClusterStatus(cmd, client); err != nil {
			return err
		}
		return printStacks(cmd, r.Stacks)
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

// printClusterStatus prints the cluster's name, and how many of its engines and nodes work.
func printClusterStatus(cmd *cobra.Command, client clients.Cluster) error {
	info, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
	if err != nil {
		return err
	}
	nodes, err := clients.Call(cmd.Context(), client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	name := info.Cluster.GetName()
	if info.CutOff {
		name += " has a leader, but this engine is cut off from it, so the following may be outdated; see `orch doctor`"
	} else if info.Leader == "" {
		name += " has no leader, so the following may be outdated; see `orch doctor`"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Cluster  %s\nQuorum   %s\nNodes    %s\n\n",
		term.Line(name), term.Line(render.Quorum(info.Engines)), term.Line(nodeSummary(nodes.Nodes)))
	return nil
}

// nodeSummary returns how many nodes are up, and the first few that are down, drained or paused.
func nodeSummary(nodes []*api.Node) string {
	const named = 3
	up := 0
	var others []string
	for _, n := range nodes {
		if n.Status == api.NodeDown {
			others = append(others, n.Name+" (down)")
			continue
		}
		up++
		if n.Availability != api.NodeActive {
			others = append(others, n.Name+" ("+n.Availability+")")
		}
	}
	text := fmt.Sprintf("%d of %d up", up, len(nodes))
	slices.SortFunc(others, cli.CompareIDs)
	if len(others) > named {
		others = append(others[:named], fmt.Sprintf("and %d more", len(others)-named))
	}
	if len(others) > 0 {
		text += "; " + strings.Join(others, ", ")
	}
	return text
}

// printStacks prints a line for each stack.
func printStacks(cmd *cobra.Command, stacks []*api.StackStatus) error {
	if len(stacks) == 0 {
		return cli.Report(cmd, nil, "No stack is deployed: `orch deploy PLAYBOOK` deploys one.")
	}
	t := &cli.Table{Header: []string{"STACK", "RELEASE", "STATE", "SERVICES", "WHY"}}
	for _, s := range stacks {
		healthy := 0
		for _, svc := range s.Services {
			if verdict.OfService(s, svc).IsHealthy() {
				healthy++
			}
		}
		state, why := stackWhy(s)
		t.Add(s.Stack, strconv.FormatUint(s.Release, 10), state, fmt.Sprintf("%d/%d", healthy, len(s.Services)), why)
	}
	return t.Print(cmd, "table")
}

// printStackStatus prints the state of a stack, and a line for each of its services.
func printStackStatus(cmd *cobra.Command, client clients.Cluster, s *api.StackStatus) error {
	printStackVerdict(cmd.OutOrStdout(), s)
	if advice := restoreAdvice(cmd.Context(), client, s); advice != "" {
		fmt.Fprintln(cmd.OutOrStdout(), advice)
	}
	source, err := render.RunningSource(cmd.Context(), client, s)
	if err != nil { // the rest is still worth showing
		fmt.Fprintln(cmd.ErrOrStderr(), "orch: cannot show the source: "+clients.Explain(err))
	}
	render.PrintSource(cmd.OutOrStdout(), source)
	fmt.Fprintln(cmd.OutOrStdout())
	t := &cli.Table{Header: []string{"SERVICE", "READY", "STATE", "WHY"}}
	autoscale := hasAutoscale(s)
	if autoscale {
		t.Header = slices.Insert(t.Header, 3, "AUTOSCALE")
	}
	for _, svc := range s.Services {
		row := []string{svc.Name, fmt.Sprintf("%d/%d", svc.Ready, svc.Want), verdict.ServiceState(s, svc)}
		if autoscale {
			row = append(row, autoscaleCell(svc))
		}
		t.Add(append(row, ownWhy(s, svc))...)
	}
	return t.Print(cmd, "table")
}

// printStackVerdict prints the state of a stack, its health and its change, and the aftermath of a failed release.
func printStackVerdict(out io.Writer, s *api.StackStatus) {
	v := verdict.OfStack(s)
	reason := rollout.Readable(s.Reason)
	whyChange := verdict.Describe(v.Change.Cause)
	isAboutRelease := whyChange == reason
	var aftermath []string
	if a := verdict.AftermathOf(s); a != nil {
		reason = a.Reason
		aftermath = render.AftermathLines(a)
	}

	head := fmt.Sprintf("Stack %s, release %d: %s", s.Stack, s.Release, v.Entry().State)
	// The reason of a release explains neither bad health, nor the state of a stack that has recovered from it.
	explainsState := !v.Entry().IsAboutBadHealth() && (isAboutRelease || s.Outcome == api.OutcomeSucceeded)
	if explainsState && reason != "" {
		head += ": " + reason
	}
	if explainsState && isAboutRelease {
		whyChange = "" // it would repeat the first line
	}
	fmt.Fprintln(out, term.Line(head))
	whyHealth := verdict.WithClosedRoutes(verdict.Describe(v.Health.Cause), s.Services...)
	fmt.Fprintln(out, term.Line(render.HealthLine(v, whyHealth)))
	fmt.Fprintln(out, term.Line(render.ChangeLine(v, whyChange)))
	for _, line := range aftermath {
		fmt.Fprintln(out, line)
	}
}

// ownWhy returns the column WHY of a service below the verdict of its stack.
func ownWhy(s *api.StackStatus, svc *api.ServiceStatus) string {
	why := render.ServiceWhy(s, svc)
	repeatsRelease := svc.Reason != "" && verdict.OwnReason(s, svc) == ""
	if repeatsRelease && !verdict.OfService(s, svc).Entry().IsAboutBadHealth() {
		why = verdict.WithClosedRoutes(svc.Warning, svc)
	}
	for _, p := range svc.Problems {
		why = cmp.Or(why, p.Text)
	}
	return why
}
