package manage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/bytesize"
)

func statsCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "stats [STACK | STACK/SERVICE]", Short: "Show CPU and memory usage over the last hour",
		Args: cli.UpTo(1),
		Long: `Show the CPU and memory usage of nodes and tasks over the last hour: the
average, the peak and a graph. Nodes keep this history in memory as 15-second
averages. ` + "`orch top`" + ` shows current usage.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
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
		for _, node := range slices.Sorted(maps.Keys(r.Silent)) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Node %s is not responding: %s\n", node, r.Silent[node])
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
