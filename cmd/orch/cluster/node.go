package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/volume/drain"
)

func nodeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Inspect and change nodes"}
	cmd.AddCommand(nodeLs(), nodeInspect(), nodePs(), nodeDrain(),
		nodeUpdate("pause", "Stop scheduling to a node; running tasks stay",
			&api.UpdateNodeRequest{Availability: api.NodePause}, "paused"),
		nodeUpdate("activate", "Make a paused or drained node schedulable again",
			&api.UpdateNodeRequest{Availability: api.NodeActive}, "active"),
		nodeLabel(), nodePublicAddress(),
		nodeUpdate("promote", "Make a worker an engine", &api.UpdateNodeRequest{Role: api.RoleEngine}, "an engine"),
		nodeUpdate("demote", "Make an engine a worker", &api.UpdateNodeRequest{Role: api.RoleAgent}, "a worker"),
		nodeRm())
	return cmd
}

func nodeLs() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Short: "List nodes", Args: cli.Exactly(),
		Long: `List the nodes with their role and status. FOR is how long a node has had its
status. If a node has a problem, the reason follows the table, on standard
error. -o wide adds labels, runtimes, resources, addresses and versions.`,
	}
	leader, unfit := "", map[string]string{} // a node's id; reasons by id
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.Node, error) {
		r, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
		if err != nil {
			return nil, err
		}
		leader, unfit = r.Leader, r.Unfit
		return r.Nodes, nil
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.Node) *cli.Table {
		t := &cli.Table{Header: []string{
			"NAME", "ROLE", "STATUS", "AVAILABILITY", "FOR", "LABELS", "RUNTIMES", "WHY",
			"CPUS", "MEMORY", "ADDRESS", "ID", "VERSION",
		}}
		t.Compact = &cli.Compact{
			Columns: []string{"NAME", "ROLE", "STATUS", "AVAILABILITY", "FOR"}, Notes: []string{"WHY"},
		}
		slices.SortFunc(all, func(a, b *api.Node) int { return cli.CompareIDs(a.Name, b.Name) })
		for _, n := range all {
			role := api.RoleName(n.Role)
			if n.Id == leader {
				role += " (leader)"
			}
			t.Add(n.Name, role, n.Status, n.Availability, cli.Ago(n.StatusSince), labels(n.Labels), runtimes(n),
				cmp.Or(unfit[n.Id], render.NodeStatusReason(n), problem.LostNodeAddress(n), drain.StopNote(n)),
				fmt.Sprintf("%g", cpus(n)),
				fmt.Sprintf("%d MiB", memory(n)), nodeAddress(n), n.Id, n.Facts.GetVersion())
		}
		return t
	})
}

func nodeInspect() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "inspect NODE", Short: "Show a node's role, status, host and tasks", Args: cli.Exactly("a node"),
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		r, err := clients.Call(cmd.Context(), client.InspectNode, &api.InspectNodeRequest{Node: args[0]})
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.PrintMessage(cmd, r)
		}
		printNode(cmd, r)
		return nil
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

// printNode prints a line for each fact about a node that is known.
func printNode(cmd *cobra.Command, r *api.InspectNodeResponse) {
	line := func(name, format string, args ...any) {
		if text := strings.TrimSpace(term.Line(fmt.Sprintf(format, args...))); text != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "%-13s %s\n", name, text)
		}
	}
	n, f := r.Node, r.Node.Facts
	line("node", "%s (%s)", n.Name, n.Id)
	line("role", "%s", api.RoleName(n.Role))
	line("status", "%s for %s  %s", n.Status, cli.Ago(n.StatusSince), render.NodeStatusReason(n))
	line("availability", "%s", n.Availability)
	if n.DrainStops {
		line("drain", "%s", drain.StopNote(n))
	}
	line("labels", "%s", labels(n.Labels))
	line("address", "%s  %s", nodeAddress(n), problem.LostNodeAddress(n))
	line("public", "%s", n.PublicAddress.GetHost())
	if e := r.Engine; e != nil {
		line("engine", "%s, log entry %d  %s", e.State, e.Applied, e.Reason)
	}
	line("host", "%s, %s/%s, %g CPUs, %d MiB", f.GetHostname(), f.GetOs(), f.GetArch(), cpus(n), memory(n))
	line("runtimes", "%s", runtimes(n))
	line("networks", "%s", networks(n))
	if nat := f.GetPlane().GetBehind(); nat != "" {
		line("NAT", "it is behind one: others see %s", nat)
	}
	line("orch", "%s  %s", f.GetVersion(), daemonText(f))
	if until := f.GetCertificateUntil(); until != nil {
		line("certificate", "until %s", until.AsTime().Local().Format("2006-01-02 15:04"))
	}
	line("ssh host key", "%s", n.HostKey)
	live := 0
	for _, t := range r.Tasks {
		if t.Status.GetState() < api.TaskState_TASK_STATE_COMPLETE {
			live++
		}
	}
	line("tasks", "%d (`orch node ps %s` lists them)", live, n.Name)
}

// cpus returns how many CPUs a node has.
func cpus(n *api.Node) float64 { return float64(n.Facts.GetCpusMilli()) / 1000 }

// memory returns a node's memory in MiB.
func memory(n *api.Node) int64 { return n.Facts.GetMemory() >> 20 }

// nodeAddress returns the address of a node's engine or, for a worker, of its host.
func nodeAddress(n *api.Node) string {
	if n.Role == api.RoleEngine {
		return n.EngineAddress
	}
	return n.Facts.GetAddress()
}

// labels returns labels as a sorted list.
func labels(m map[string]string) string {
	all := make([]string, 0, len(m))
	for k, v := range m {
		all = append(all, k+"="+v)
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// runtimes returns a node's runtimes with their versions or errors.
func runtimes(n *api.Node) string {
	var all []string
	for _, runtime := range n.Facts.GetRuntimes() {
		text := runtime.Name
		if runtime.Error != "" {
			text += " (" + runtime.Error + ")"
		} else if runtime.Version != "" {
			text += " " + runtime.Version
		}
		if runtime.Isolated != "" {
			text += " (can't connect to containers: " + runtime.Isolated + ")"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// networks returns how a node takes part in networks across hosts.
func networks(n *api.Node) string {
	switch p := n.Facts.GetPlane(); {
	case p == nil:
		return ""
	case p.Error != "":
		return "none across hosts: " + p.Error
	case p.MeshKind == "":
		return "on this host alone"
	default:
		by := map[string]string{"kernel": "the kernel", "userspace": "a process of orch's"}[p.MeshKind]
		return fmt.Sprintf("WireGuard by %s, UDP port %d, in the mesh %s", by, p.MeshPort, n.MeshAddress)
	}
}

// daemonText returns the process and the binary of a node's daemon.
func daemonText(f *api.NodeFacts) string {
	if f.GetPid() == 0 {
		return ""
	}
	return fmt.Sprintf("(process %d, %s)", f.Pid, f.Executable)
}

func nodePs() *cobra.Command {
	var output string
	var all bool
	cmd := &cobra.Command{
		Use: "ps NODE", Short: "List a node's tasks", Args: cli.Exactly("a node"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			return render.PrintTasks(cmd, client, &api.ListTasksRequest{Node: args[0], All: all}, output)
		}),
	}
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include ended tasks")
	cli.OutputFlag(cmd, &output)
	return cmd
}
