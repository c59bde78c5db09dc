package web

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// loadServiceUsage refreshes the last hour of a service and its tasks.
func (s *session) loadServiceUsage(ctx context.Context, usage *recent[api.GetUsageResponse], id string) {
	call := clients.Bind(s.client.GetUsage, &api.GetUsageRequest{Service: id, History: true})
	usage.refresh(ctx, id, historyEvery, call)
}

// serviceCharts returns the charts of a service's traffic, if it had any, and of what its tasks use on average.
// memoryLimit is 0 unless all tasks have the same one.
func serviceCharts(usage recent[api.GetUsageResponse], id string, hasAutoscale bool, memoryLimit uint64) *tree.Element {
	var all []chart.Spec
	traffic := load.Traffic(usage.response, id)
	if slices.ContainsFunc(traffic.Requests, func(s load.Sample) bool { return s.Value > 0 }) {
		all = []chart.Spec{
			{Title: "Requests", Unit: chart.PerSecond, Series: []chart.Series{{Samples: traffic.Requests}}},
			{Title: "Errors", Unit: chart.Percent, Series: []chart.Series{{Samples: traffic.Errors}}},
			{Title: "Latency (p99)", Unit: chart.Seconds, Series: []chart.Series{{Samples: traffic.P99}}},
		}
		for i, f := range trafficFigures(traffic) {
			all[i].Figure = chart.Figure{Value: f.Value, Window: "last minute"}
		}
		if hasAutoscale { // its card has the rate of requests that the policy acts on
			all[0].Figure = chart.Figure{}
		}
	}
	isOwn := func(task string) bool { return strings.HasPrefix(task, id+".") }
	for _, s := range taskChartSpecs(usage.response, isOwn, memoryLimit) {
		s.Title += " per task"
		all = append(all, s)
	}
	return taskChartRow(usage, all, load.NodesWithoutTraffic(usage.response)...)
}

// chartGaps returns a note about the nodes that charts leave out, or nil if there are none.
func chartGaps(usage *api.GetUsageResponse, withoutTraffic []string) *tree.Element {
	var notes []string
	if silent := slices.Sorted(maps.Keys(usage.GetSilent())); len(silent) > 0 {
		notes = append(notes, "The charts exclude nodes that did not respond: "+someIDs(silent)+".")
	}
	if len(withoutTraffic) > 0 {
		notes = append(notes, "The traffic charts exclude nodes that report no traffic history, for example because "+
			"they run an older version of orch: "+someIDs(withoutTraffic)+".")
	}
	if len(notes) == 0 {
		return nil
	}
	return element("charts:silent", "service-silent", strings.Join(notes, " "))
}

// commonMemoryLimit returns the memory limit that some tasks of a service have, or 0. The details only describe the
// current version, so the limit isn't known while a task of another one runs.
func commonMemoryLimit(details serviceDetails, tasks ...*api.Task) uint64 {
	svc := details.response.GetService()
	for _, t := range tasks {
		if t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING && t.Version != svc.GetVersion() {
			return 0
		}
	}
	return spec.MemoryLimit(svc.GetSpec().GetTask())
}

// taskChartSpecs returns the charts of the mean CPU and memory of some tasks. A memoryLimit of 0 isn't drawn.
func taskChartSpecs(usage *api.GetUsageResponse, isWanted func(task string) bool, memoryLimit uint64) []chart.Spec {
	cpus, memory := load.TaskHistory(usage, isWanted)
	all := []chart.Spec{
		{Title: "CPU", Unit: chart.CPUs, Series: []chart.Series{{Samples: cpus}}},
		{Title: "Memory", Unit: chart.Bytes, Series: []chart.Series{{Samples: memory}}},
	}
	var recentCPUs, currentMemory []float64
	for _, s := range cpus {
		if cpus[len(cpus)-1].At.Sub(s.At) < time.Minute && !math.IsNaN(s.Value) {
			recentCPUs = append(recentCPUs, s.Value)
		}
	}
	for _, n := range usage.GetNodes() {
		for _, t := range n.GetTasks() {
			if isWanted(t.TaskId) {
				currentMemory = append(currentMemory, float64(t.Memory)) // as in the list of tasks
			}
		}
	}
	all[0].Figure = meanFigure(chart.CPUs, recentCPUs, "last minute")
	all[1].Figure = meanFigure(chart.Bytes, currentMemory, "now")
	all[1].Limit = chart.ConstantLimit("limit", float64(memoryLimit), memory)
	// The limit applies to each task, and one may be about to reach it while the mean is far below.
	if memoryLimit > 0 && len(currentMemory) > 1 {
		highest := chart.Series{Name: "highest task", Class: "peak", Samples: load.TaskMemoryPeaks(usage, isWanted)}
		all[1].Series = append(all[1].Series, highest)
	}
	return all
}

func meanFigure(unit chart.Unit, values []float64, window string) chart.Figure {
	if len(values) == 0 {
		return chart.Figure{}
	}
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return chart.Figure{Value: unit.Format(sum / float64(len(values))), Window: window}
}

// taskChartRow returns charts over the same time: since the oldest sample of their first series, for an hour at most.
// It returns nil if there are no samples.
func taskChartRow(usage recent[api.GetUsageResponse], specs []chart.Spec, withoutTraffic ...string) *tree.Element {
	if usage.err != nil {
		return failedPart("charts", usage.err)
	}
	var times []time.Time
	for _, s := range specs {
		if samples := s.Series[0].Samples; len(samples) > 0 {
			times = append(times, samples[0].At, samples[len(samples)-1].At)
		}
	}
	if len(times) == 0 {
		return nil
	}
	to := slices.MaxFunc(times, time.Time.Compare).Local()
	span := min(max(to.Sub(slices.MinFunc(times, time.Time.Compare)), 5*time.Minute), time.Hour)
	var charts []*tree.Element
	for _, s := range specs {
		s.From, s.To = to.Add(-span), to
		s.IsNarrow = true
		charts = append(charts, chartOf("chart:"+s.Title, s))
	}
	return group("charts", "service-charts", append(charts, chartGaps(usage.response, withoutTraffic))...)
}
