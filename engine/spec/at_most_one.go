package spec

import "orch/engine/api"

// AtMostOne reports whether a task of s is only replaced once its end is certain, because two must never run at the
// same time. A job without retries is like that unless it sets reschedule_after.
func AtMostOne(s *api.ServiceSpec) bool {
	if s.GetAtMostOne() {
		return true
	}
	return s.GetMode() == api.ModeJob && s.Job.GetRetries() == 0 && s.RescheduleAfter == nil
}

// AtMostOneConflict returns which setting of s contradicts its at_most_one, and what to do about it, or "".
func AtMostOneConflict(s *api.ServiceSpec) string {
	switch {
	case !s.AtMostOne:
		return ""
	case s.RescheduleAfter != nil:
		return "at_most_one waits for a node that is down, but reschedule_after replaces its task: " +
			"leave out one of the two"
	case s.Mode == api.ModeGlobal:
		return `at_most_one allows one task, but mode = "global" runs one on every node: leave out one of the two`
	case s.Autoscale.GetMax() > 1:
		return "at_most_one allows one task, so the service may only sleep: write autoscale(min = 0, max = 1)"
	case s.Replicas > 1:
		return "at_most_one allows one task, so replicas must be 0 or 1; it is the default for a writer on shared " +
			"storage, unless the file declares several replicas or shared = True"
	case s.Job.GetParallelism() > 1:
		return "at_most_one allows one task at a time, so parallelism must be 1"
	case s.Update.GetOrder() == api.OrderStartFirst || s.Rollback.GetOrder() == api.OrderStartFirst:
		return `at_most_one allows one task, but order = "start-first" runs two side by side: leave out the order`
	}
	return ""
}
