package web

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// shownVersions is how many versions the history of a service lists.
const shownVersions = 10

// versionSummaries lists the newest versions, newest first. A phone can't show the titles of marks, so this also
// tells when each began.
func versionSummaries(r *api.GetHistoryResponse, h *api.ServiceHistory) *tree.Element {
	if len(h.Versions) == 0 {
		return nil // the service has only had requests that found no task
	}
	t := table{
		Title: "Versions", Class: "history-versions",
		Columns: []string{"Version", "First seen", "Memory per task", "CPU per task", "Requests", "Latency (p95)"},
	}
	if len(h.Versions) > shownVersions {
		t.Title = fmt.Sprintf("The newest %d of %d versions", shownVersions, len(h.Versions))
	}
	var rows []row
	for _, v := range slices.Backward(h.Versions[max(len(h.Versions)-shownVersions, 0):]) {
		name := cell{Text: v.Version, IsCode: true}
		if v.Release > 0 {
			name.Note = fmt.Sprint("release ", v.Release)
		}
		cells := []cell{name, firstSeen(r, h, v)}
		rows = append(rows, row{v.Version, append(cells, usageCells(v.Total)...)})
	}
	return t.element("history:versions", rows)
}

// usageCells returns the memory, CPU, requests and latency of a version. What it didn't have is empty instead of 0.
func usageCells(p *api.ServicePoint) []cell {
	var memory, cpu, requests, latency cell
	if p.Tasks > 0 {
		memory.Text = sizeText(p.TaskMemory) + ", peak " + sizeText(p.TaskMemoryPeak)
		cpu.Text = chart.CPUs.Format(float64(p.TaskCpus)) + ", peak " + chart.CPUs.Format(float64(p.TaskCpusPeak))
	}
	if p.Requests > 0 {
		requests.Text = strconv.FormatUint(p.Requests, 10)
		requests.Note = cli.Counted(int(p.Failures), "failure")
	}
	if p.LatencyP95Seconds > 0 {
		latency.Text = chart.Seconds.Format(float64(p.LatencyP95Seconds))
	}
	return []cell{memory, cpu, requests, latency}
}

// firstSeen says when a version appeared. Nodes only report the step, which is hours long in a long range.
func firstSeen(r *api.GetHistoryResponse, h *api.ServiceHistory, v *api.VersionSummary) cell {
	format := func(t time.Time) string { return t.Local().Format("Jan 2 15:04") }
	step := v.Total.Step
	start := r.StartOf(step)
	end := r.StartOf(step + 1)
	for _, mark := range h.Marks {
		at := mark.At.AsTime()
		isOwnRelease := mark.Release > 0 && mark.Release == v.Release
		if isOwnRelease && !at.Before(start) && at.Before(end) {
			return cell{Text: format(at), Note: "when it was released"}
		}
	}
	switch step {
	case 0: // it may be much older than the range
		return cell{Text: "before " + format(end)}
	case r.Steps - 1: // the step's end is still to come
		return cell{Text: "after " + format(start)}
	}
	return cell{Text: "between " + format(start) + " and " + format(end)}
}
