package history

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/bytesize"
)

// LimitRange is how far back a plan looks for a service's peak.
const LimitRange = 7 * 24 * time.Hour

// ServicesToCheck returns the existing services that a stack's next spec gives new tasks with a memory limit, sorted by
// id. A limit is part of a version, so that includes every new or changed limit.
func ServicesToCheck(v state.View, next *api.StackSpec) (all []*api.Service) {
	if v.Stack(next.Name).GetRemoved() {
		return nil // the deployment begins a new stack of that name, which has no history
	}
	for _, svc := range v.ServicesOf(next.Name) {
		task := spec.Find(next.Services, svc.Name).GetTask()
		if task.GetResources().GetMemoryLimit() > 0 && spec.Version(task) != svc.Version {
			all = append(all, svc)
		}
	}
	return all
}

// LimitWarnings returns a warning for each service of a report whose next memory limit is below its peak.
func LimitWarnings(v state.View, next *api.StackSpec, report *api.GetHistoryResponse) (warnings []string) {
	for _, h := range report.Services {
		svc := v.Service(h.Service)
		limit := limitOf(svc.Spec.GetTask(), spec.Find(next.Services, svc.Name).GetTask())
		if warning := limit.warning(svc, h, report); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// memoryLimit is what the recorded peak of a task is compared with. That peak includes the task's sidecars.
type memoryLimit struct {
	own      uint64
	sidecars uint64 // the sum of their limits
	// A sidecar has no limit, or is being removed, so any part of the peak may have been its own.
	hasUnknownShare bool
}

func limitOf(old, next *api.TaskSpec) memoryLimit {
	l := memoryLimit{own: uint64(next.GetResources().GetMemoryLimit())}
	for _, sidecar := range next.GetSidecars() {
		limit := sidecar.Task.GetResources().GetMemoryLimit()
		l.sidecars += uint64(limit)
		if limit == 0 {
			l.hasUnknownShare = true
		}
	}
	for _, sidecar := range old.GetSidecars() {
		if spec.Find(next.GetSidecars(), sidecar.Name) == nil {
			l.hasUnknownShare = true
		}
	}
	return l
}

// warning returns "" if the limit is high enough for all that was recorded.
func (l memoryLimit) warning(svc *api.Service, h *api.ServiceHistory, report *api.GetHistoryResponse) string {
	allowed := l.own + l.sidecars
	if h.Total.GetTaskMemoryPeak() <= allowed {
		return ""
	}
	// The kernel drops cached files before it kills a process, so only the rest shows that a limit is too low.
	peakOf := (*api.ServicePoint).GetTaskMemoryPeak
	detail := "That includes cached files, which the kernel can drop, so tasks may only get slower."
	if h.Total.TaskAnonymousPeak > allowed {
		peakOf = (*api.ServicePoint).GetTaskAnonymousPeak
		detail = "That doesn't include cached files, so a task that needs as much again may be killed."
		if withFiles := h.Total.TaskMemoryPeak; withFiles > h.Total.TaskAnonymousPeak {
			detail += " With them, as in `orch stats`, the peak was " + bytesize.Format(withFiles) + "."
		}
	}
	if l.hasUnknownShare {
		detail += " The peak includes sidecars, so the service itself may need less."
	}
	peak := peakOf(h.Total)
	limit := bytesize.Format(l.own)
	if l.sidecars > 0 {
		limit += ", and " + bytesize.Format(l.sidecars) + " for its sidecars"
	}
	at := slices.IndexFunc(h.Points, func(p *api.ServicePoint) bool { return peakOf(p) == peak })
	return fmt.Sprintf("warning: the memory limit of service %s (%s) is below its peak of the last week: "+
		"a task used %s %s. %s Raise the limit, or check with `orch stats --since 7d %s` "+
		"whether that peak still applies",
		svc.Name, limit, bytesize.Format(peak), describeStep(report, h.Points[at].Step), detail, svc.Id)
}

// describeStep says when a step was, such as "between Jan 2 14:00 and Jan 2 15:00 UTC".
func describeStep(report *api.GetHistoryResponse, step uint32) string {
	const layout = "Jan 2 15:04"
	start := report.StartOf(step).UTC().Format(layout)
	if step == report.Steps-1 {
		return "after " + start + " UTC" // its end is still to come
	}
	return "between " + start + " and " + report.StartOf(step+1).UTC().Format(layout) + " UTC"
}
