package manage

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/load"
	"orch/engine/api"
)

// historyLists returns the tables of a cluster or a stack, which have a row for each node and for each service.
func historyLists(r *api.GetHistoryResponse) (tables []*cli.Table) {
	if len(r.Nodes) > 0 {
		t := &cli.Table{
			Header: []string{"NODE", "CPUS", "PEAK", "MEM", "PEAK", "MEMORY", "FULLEST DISK", "CPU"}, Wide: 7,
		}
		for _, h := range r.Nodes {
			m := load.MeasuresOfHost(h, r.Steps)
			t.Add(h.Node, cpusText(m.CPUs.Mean), cpusText(m.CPUs.Peak()), bytesText(m.Memory.Mean),
				bytesText(m.Memory.Peak()), graph(m.Memory.Peaks), fullestDisk(m.Disks), graph(m.CPUs.Peaks))
		}
		tables = append(tables, t)
	}
	if len(r.Services) > 0 {
		t := &cli.Table{Wide: 9, Header: []string{
			"SERVICE", "CPUS", "PEAK", "MEM", "PEAK", "MEMORY PER TASK", "REQ/S", "FAILED", "P95",
			"TASKS", "CPU PER TASK", "REQUESTS",
		}}
		for _, h := range r.Services {
			m := load.MeasuresOfService(h, r.Steps)
			t.Add(h.Service, cpusText(m.CPUs.Mean), cpusText(m.CPUs.Peak()), bytesText(m.Memory.Mean),
				bytesText(m.Memory.Peak()), graph(m.Memory.Peaks), numberText(m.Requests.Mean), failedText(h.Total),
				secondsText(m.Latency.Mean), numberText(m.Tasks.Mean), graph(m.CPUs.Peaks), graph(m.Requests.Peaks))
		}
		tables = append(tables, t)
	}
	return tables
}

// fullestDisk returns the highest share of its size that any disk has reached.
func fullestDisk(disks []load.Resource) string {
	if len(disks) == 0 {
		return "-"
	}
	share := 0.0
	for _, d := range disks {
		share = max(share, d.Peak()/max(d.Total, 1))
	}
	return fmt.Sprintf("%.0f%%", 100*share)
}

func hostHistoryTable(r *api.GetHistoryResponse, h *api.HostHistory) *cli.Table {
	t := &cli.Table{Header: []string{"RESOURCE", "MEAN", "PEAK", "TOTAL", "GRAPH"}}
	add := func(name string, m load.Resource, format func(float64) string) {
		t.Add(name, format(m.Mean), format(m.Peak()), format(m.Total), graph(m.Peaks))
	}
	m := load.MeasuresOfHost(h, r.Steps)
	add("CPUs", m.CPUs, cpusText)
	add("memory", m.Memory, bytesText)
	for _, disk := range m.Disks {
		add("disk "+disk.Path, disk, bytesText)
	}
	return t
}

// serviceHistoryTables returns the graphs of a service, its versions, and what the marks below the graphs stand for.
func serviceHistoryTables(r *api.GetHistoryResponse, h *api.ServiceHistory) []*cli.Table {
	graphs := &cli.Table{Header: []string{"MEASURE", "MEAN", "PEAK", "GRAPH"}}
	add := func(name string, m load.Measure, format func(float64) string) {
		graphs.Add(name, format(m.Mean), format(m.Peak()), graph(m.Peaks))
	}
	m := load.MeasuresOfService(h, r.Steps)
	add("CPUs per task", m.CPUs, cpusText)
	add("memory per task", m.Memory, bytesText)
	graphs.Add("tasks (mean)", numberText(m.Tasks.Mean), "-", graph(m.Tasks.Means))
	if h.Total.GetRequests() > 0 {
		add("requests/s", m.Requests, numberText)
		add("failures/s", m.Failures, numberText)
		add("latency (p95)", m.Latency, secondsText)
	}
	if slices.Contains(m.IsPartial, true) {
		graphs.Add("incomplete", "", "", flagSteps(m.IsPartial, "?"))
	}
	tables := []*cli.Table{graphs, versionTable(r, h)}
	if len(h.Marks) == 0 {
		return tables
	}
	isMarked := make([]bool, r.Steps)
	changes := &cli.Table{Header: []string{"TIME", "CHANGE"}}
	for _, mark := range h.Marks {
		step := int(mark.At.AsTime().Sub(r.From.AsTime()) / r.Step.AsDuration())
		isMarked[min(max(step, 0), len(isMarked)-1)] = true
		at := mark.At.AsTime().Local().Format(historyTime)
		if mark.Release == 0 {
			at = "after " + at // only its step is known
		}
		changes.Add(at, load.MarkText(mark))
	}
	graphs.Add("changes", "", "", flagSteps(isMarked, "^"))
	return append(tables, changes)
}

// versionTable counts requests, as their rate would be too low for a version that only ran in a part of a step.
func versionTable(r *api.GetHistoryResponse, h *api.ServiceHistory) *cli.Table {
	t := &cli.Table{Header: []string{"VERSION", "RELEASE", "CPUS", "PEAK", "MEM", "PEAK", "REQUESTS", "FAILED", "P95"}}
	for _, v := range h.Versions {
		release := "-"
		if v.Release > 0 {
			release = strconv.FormatUint(v.Release, 10)
		}
		// As a history of one step, its figures follow the same rules about what is unknown.
		m := load.MeasuresOfService(&api.ServiceHistory{Total: v.Total, Points: []*api.ServicePoint{v.Total}}, r.Steps)
		t.Add(v.Version, release, cpusText(m.CPUs.Mean), cpusText(m.CPUs.Peak()), bytesText(m.Memory.Mean),
			bytesText(m.Memory.Peak()), strconv.FormatUint(v.Total.Requests, 10), failedText(v.Total),
			secondsText(m.Latency.Mean))
	}
	return t
}

// flagSteps returns a line for below a graph, with a sign at each flagged step.
func flagSteps(isFlagged []bool, sign string) string {
	var out strings.Builder
	for _, flagged := range isFlagged {
		if flagged {
			out.WriteString(sign)
		} else {
			out.WriteByte(' ')
		}
	}
	return strings.TrimRight(out.String(), " ")
}
