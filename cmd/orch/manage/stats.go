package manage

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/bytesize"
)

func statsCommand() *cobra.Command {
	var output, node string
	var since cli.Moment
	cmd := &cobra.Command{
		Use: "stats [STACK | STACK/SERVICE]", Short: "Show resource usage over the last hour, or up to 30 days",
		Args: cli.UpTo(1),
		Long: `Show the CPU and memory usage of nodes and tasks over the last hour: the
average, the peak and a graph. Nodes keep this history in memory as 15-second
averages. ` + "`orch top`" + ` shows current usage.

With --since, show the history that nodes keep on disk for 30 days. It has a row
for each node and service, with requests, failures and latency. A service's CPU
and memory are those of one task with its sidecars, so they compare with limits.
For a single service, it also compares the versions and marks each release.
--node shows the CPUs, memory and disks of one host. Requests that time out
aren't counted, as they may be long polls; ` + "`orch top`" + ` shows their current rate.

A blank in a graph means that there is no data. Nodes whose history is missing
are named. An operator who is limited to stacks only sees the services of those.`,
		Example: `  orch stats --since 7d
  orch stats --since 30d shop/web
  orch stats --since 30d --node n1`,
	}
	showLastHour := clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.GetUsageRequest{Stack: strings.Join(args, ""), History: true}
		if strings.Contains(request.Stack, "/") {
			request.Stack, request.Service = "", request.Stack
		}
		r, err := clients.Call(cmd.Context(), client.GetUsage, request)
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.PrintMessage(cmd, r)
		}
		for _, name := range slices.Sorted(maps.Keys(r.Silent)) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Node %s is not responding: %s\n", name, r.Silent[name])
		}
		t := &cli.Table{Header: []string{"NODE / TASK", "CPUS", "MOST", "LAST HOUR", "MEM", "MOST", "LAST HOUR"}}
		var tasks []*api.TaskUsage
		for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
			n := r.Nodes[name]
			t.Add(statsRow(name, n.History, n.MemoryUsed)...)
			tasks = append(tasks, n.Tasks...)
		}
		slices.SortFunc(tasks, func(a, b *api.TaskUsage) int { return cli.CompareIDs(a.TaskId, b.TaskId) })
		for _, u := range tasks {
			t.Add(statsRow(u.TaskId, u.History, u.Memory)...)
		}
		return t.Print(cmd, output)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("since") && node == "" {
			return showLastHour(cmd, args)
		}
		request, err := historyRequest(strings.Join(args, ""), node, since.Time, time.Now())
		if err != nil {
			return err
		}
		return showHistory(cmd, request, output)
	}
	cmd.Flags().Var(&since, "since", "show the history since this `time`, such as 7d, 15:04 or 2006-01-02")
	cmd.Flags().StringVar(&node, "node", "", "show the history of the host with this `name` (default range: 24h)")
	cli.OutputFlag(cmd, &output)
	return cmd
}

func statsRow(name string, h *api.UsageHistory, memory uint64) []string {
	if len(h.GetCpus()) == 0 {
		return []string{name, "-", "-", "", bytesize.Short(memory), "-", ""}
	}
	var sum float32
	for _, n := range h.Cpus {
		sum += n
	}
	return []string{
		name, fmt.Sprintf("%.2f", sum/float32(len(h.Cpus))), fmt.Sprintf("%.2f", slices.Max(h.Cpus)), curve(h.Cpus),
		bytesize.Short(memory), bytesize.Short(max(memory, slices.Max(h.Memory))), curve(h.Memory),
	}
}

// curvePoints is the width of a curve: each point is the peak of two and a half minutes.
const curvePoints = 24

// curve draws the samples of up to an hour, which are 15 seconds apart, from 0 to their highest value.
func curve[T float32 | uint64](samples []T) string {
	const samplesPerHour = 240
	const perPoint = samplesPerHour / curvePoints
	peak := float64(slices.Max(samples))
	var out strings.Builder
	// The last point ends at the newest sample, so the first one may have fewer samples than the others.
	for end := len(samples) % perPoint; end <= len(samples); end += perPoint {
		part := samples[max(0, end-perPoint):end]
		if len(part) == 0 {
			continue
		}
		level := 0
		if peak > 0 {
			level = int(7 * float64(slices.Max(part)) / peak)
		}
		out.WriteRune([]rune("▁▂▃▄▅▆▇█")[level])
	}
	return out.String()
}
