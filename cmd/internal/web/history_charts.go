package web

import (
	"fmt"

	"orch/cmd/internal/load"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// serviceHistoryCharts returns the charts and the versions in the history of one service.
func serviceHistoryCharts(r *api.GetHistoryResponse) (items []*tree.Element) {
	if len(r.Services) == 0 || len(r.Services[0].Points) == 0 {
		return nil
	}
	h := r.Services[0]
	m := load.MeasuresOfService(h, r.Steps)
	memory := measureChart(r, "Memory per task", chart.Bytes, m.Memory, "mean", "peak")
	memory.Limit = chart.Limit{Name: "limit", Samples: stepSamples(r, m.Memory.Limits)}
	specs := []chart.Spec{
		memory,
		measureChart(r, "CPU per task", chart.CPUs, m.CPUs, "mean", "peak"),
		measureChart(r, "Tasks", chart.Number, m.Tasks, "mean", ""),
	}
	if h.Total.GetRequests() > 0 {
		specs = append(specs,
			measureChart(r, "Requests", chart.PerSecond, m.Requests, "mean", "peak at least"),
			measureChart(r, "Failed requests", chart.PerSecond, m.Failures, "mean", "peak at least"),
			measureChart(r, "Latency (p95)", chart.Seconds, m.Latency, "overall", "worst"))
	}
	for _, s := range specs {
		s.Marks = mapped(h.Marks, chartMark)
		s.Shades = partialSteps(r, m.IsPartial)
		items = append(items, chartOf("history:"+s.Title, s))
	}
	return append(items, versionSummaries(r, h))
}

// hostHistoryCharts returns the charts in the history of one node.
func hostHistoryCharts(r *api.GetHistoryResponse) (items []*tree.Element) {
	if len(r.Nodes) == 0 || len(r.Nodes[0].Points) == 0 {
		return nil
	}
	m := load.MeasuresOfHost(r.Nodes[0], r.Steps)
	add := func(id, title string, unit chart.Unit, used load.Resource) {
		s := measureChart(r, title, unit, used.Measure, "mean", "peak")
		s.Limit = chart.Limit{Name: "capacity", Samples: stepSamples(r, used.Limits)}
		items = append(items, chartOf("history:"+id, s))
	}
	add("cpu", "CPUs", chart.Number, m.CPUs)
	add("memory", "Memory", chart.Bytes, m.Memory)
	for i, disk := range m.Disks {
		add(fmt.Sprint("disk:", i), "Disk "+disk.Path, chart.Bytes, disk)
	}
	return items
}

// measureChart returns a chart of a measure's means, and of its peaks unless they have no name. The names are followed
// by the figures for the whole range.
func measureChart(
	r *api.GetHistoryResponse, title string, unit chart.Unit, m load.Measure, meanName, peakName string,
) chart.Spec {
	s := chart.Spec{Title: title, Unit: unit, From: r.From.AsTime().Local(), To: r.StartOf(r.Steps)}
	if peakName != "" { // first, so that the means are drawn over them
		name := peakName + " " + unit.Format(m.Peak())
		s.Series = append(s.Series, chart.Series{Name: name, Class: "peak", Samples: stepSamples(r, m.Peaks)})
	}
	name := meanName + " " + meanText(unit, m.Mean)
	s.Series = append(s.Series, chart.Series{Name: name, Samples: stepSamples(r, m.Means)})
	return s
}

// stepSamples places the value of each step in the middle of that step.
func stepSamples(r *api.GetHistoryResponse, values []float64) (all []load.Sample) {
	for step, value := range values {
		all = append(all, load.Sample{At: r.StartOf(uint32(step)).Add(r.Step.AsDuration() / 2), Value: value})
	}
	return all
}

// meanText never rounds a rate to 0, so that a few failures in a month don't look like none.
func meanText(unit chart.Unit, mean float64) string {
	const smallest = 0.01
	if unit == chart.PerSecond && mean > 0 && mean < smallest {
		return "below " + unit.Format(smallest)
	}
	return unit.Format(mean)
}

func chartMark(m *api.HistoryMark) chart.Mark {
	mark := chart.Mark{At: m.At.AsTime(), Title: dayAndMinute(m.At) + ": " + load.MarkText(m)}
	if m.Release == 0 {
		mark.Title = "After " + mark.Title // only its step is known
	} else {
		mark.Label = fmt.Sprint("#", m.Release)
	}
	return mark
}

// partialSteps returns the times in which some node's records are missing. It joins adjacent steps.
func partialSteps(r *api.GetHistoryResponse, isPartial []bool) (all []chart.Shade) {
	for step := range r.Steps {
		if !isPartial[step] {
			continue
		}
		if step == 0 || !isPartial[step-1] {
			all = append(all, chart.Shade{From: r.StartOf(step)})
		}
		all[len(all)-1].To = r.StartOf(step + 1)
	}
	return all
}
