package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// examineOutage adds a finding if a service doesn't do what is declared, or won't at its next start.
func (ev *Evidence) examineOutage(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	// A sleeping service or a scheduled job lacks no task now, but something would prevent its next start.
	if next := svc.NextStart; next.GetProblem() != "" {
		cause := ev.downNode(func(n *api.Node) bool { return n.Name == next.Node })
		f := service.finding(CodeServiceUnready, next.Problem, next.Advice)
		add(f.criticalIf(svc.Mode != api.ModeJob).causedBy(cause))
		return
	}
	outage := status.Outage(s, svc, ev.Now)
	if outage == "" {
		return
	}
	if svc.Failed && svc.Ready >= svc.Want && ev.hasReleaseFinding(s) {
		return // all its tasks are ready, and the release's finding says that its rollout has failed
	}

	add(ev.outageFinding(s, svc, outage))
}

// outageFinding returns the finding about a service's outage, which is given as text.
func (ev *Evidence) outageFinding(s *api.StackStatus, svc *api.ServiceStatus, outage string) Finding {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	tasks := ev.Tasks[id]
	f := service.finding(outageCode(svc), outage, "run `orch explain "+id+"`").withLink(service)
	f.Severity = ev.outageSeverity(s, svc)
	if svc.Ready == 0 && slices.ContainsFunc(tasks, state.IsSlow) { // they were ready, and now their checks time out
		f.Problem += "; orch keeps sending traffic to the tasks whose checks only time out"
		f.Advice += "; if it is overloaded, give it more resources, or its health check a longer timeout"
	}
	// The reason of a halted or failed rollout dates from when it ended. Even if that cause is gone by now, the rollout
	// needs an operator to go on.
	if step := ev.continuationAdvice(s, svc); step != "" {
		f.Advice += "; once the cause is gone, " + step
		f.See = Subject{} // a link can't replace this advice
	}
	f.hasNoEvent = ev.lacksData(id) // the volume's finding causes the event, so this one needn't
	return f.causedBy(ev.outageCause(svc, tasks))
}

func outageCode(svc *api.ServiceStatus) Code {
	if svc.Failed && svc.Ready > 0 && svc.Mode != api.ModeJob {
		return CodeServiceFailing // it can't converge without an operator, but some tasks still serve
	}
	return CodeServiceUnready
}

func (ev *Evidence) outageSeverity(s *api.StackStatus, svc *api.ServiceStatus) Severity {
	tasks, knowsTasks := ev.Tasks[spec.ServiceID(s.Stack, svc.Name)] // without a leader, they are unknown
	isReleasing := s.Outcome == ""
	hasNoReadyTask := svc.Want > 0 && svc.Ready == 0
	switch {
	case knowsTasks && isReleasing && isOnlyStarting(svc, tasks):
		return Transient
	case hasFailureState(svc) || hasNoReadyTask:
		return Critical
	default:
		return Warning
	}
}

// continuationAdvice says how to continue a service's rollout that won't do so by itself, or returns "".
func (ev *Evidence) continuationAdvice(s *api.StackStatus, svc *api.ServiceStatus) string {
	id := spec.ServiceID(s.Stack, svc.Name)
	if state.Halted(svc.Rollout) {
		advice := "`orch rollout resume " + id + "` continues its rollout"
		if mayHaveRefusedOp(svc.Rollout) {
			advice += "; if the cause is in its playbook, change that and deploy it again"
		}
		return advice
	}
	if ev.hasReleaseFinding(s) {
		return "" // the release's finding has that advice
	}
	if svc.Rollout.GetOutcome() != api.OutcomeFailed || svc.Rollout.Release != s.Release {
		return "" // the newest release has no failed rollout of this service
	}
	// Apply refuses a retry while the release is being rolled back, and once it has been.
	if s.Phase == api.PhaseRollback {
		return "deploy the version that should run"
	}
	return "`orch rollout retry " + id + "` starts its rollout again"
}

// mayHaveRefusedOp reports whether a rollout has halted right after a failed op that isn't a wait or a job. Its policy
// or its strategy may not allow that op, and then resuming fails in the same way.
func mayHaveRefusedOp(r *api.Rollout) bool {
	n := len(r.Journal)
	if n < 2 || r.Journal[n-1].Kind != api.OpFail {
		return false
	}
	op := r.Journal[n-2]
	return !op.Ok && op.Kind != api.OpWaitHealthy && op.Kind != api.OpRun
}

// isOnlyStarting reports whether a service has no ready task only because its tasks are still starting.
func isOnlyStarting(svc *api.ServiceStatus, tasks []*api.Task) bool {
	if svc.Mode == api.ModeJob || svc.Ready > 0 {
		return false
	}
	if svc.Failed || svc.State == api.ServiceRollingBack {
		return false
	}
	// Failures counts the consecutive failed attempts before a task, so it shows a crash loop.
	isInTrouble := func(t *api.Task) bool { return t.Unreachable || t.Failures > 0 || t.NodeId == "" }
	return !slices.ContainsFunc(tasks, isInTrouble)
}
