package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// examineOutage adds a finding if a service doesn't do what is declared, or won't at its next start. releaseFailed
// says that the stack's release has a finding.
func (ev *Evidence) examineOutage(s *api.StackStatus, svc *api.ServiceStatus, releaseFailed bool, add func(Finding)) {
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
	if releaseFailed && svc.Failed && svc.Ready >= svc.Want {
		return // all its tasks are ready, and the release's finding says that its rollout has failed
	}

	add(ev.outageFinding(s, svc, outage, releaseFailed))
}

// outageFinding returns the finding about a service's outage, which is given as text. It is critical if the service's
// state is failing or failed, or if it has no ready task, unless a release is merely starting it. Otherwise it is a
// warning. The code is chosen independently of the severity.
func (ev *Evidence) outageFinding(
	s *api.StackStatus, svc *api.ServiceStatus, outage string, releaseFailed bool,
) Finding {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	hasNoReadyTask := svc.Want > 0 && svc.Ready == 0
	f := service.finding(CodeServiceUnready, outage, "run `orch explain "+id+"`").withLink(service).
		criticalIf(isFailing(svc) || hasNoReadyTask)
	// These are only the wanted tasks, without earlier attempts. They are unknown if there is no leader, or if listing
	// them has failed.
	tasks, knowsTasks := ev.Tasks[id]
	isReleasing := s.Outcome == ""
	// svc.Failed means that the service can't converge without an operator. Unlike isFailing, that includes a service
	// that was rolled back.
	if svc.Failed && svc.Ready > 0 && svc.Mode != api.ModeJob {
		f.Code = CodeServiceFailing // it has failed, but some tasks still serve
	} else if knowsTasks && isReleasing && isOnlyStarting(svc, tasks) {
		f.Severity = Transient
	}
	if svc.Ready == 0 && slices.ContainsFunc(tasks, state.IsSlow) { // they were ready, and now their checks time out
		f.Problem += "; orch keeps sending traffic to the tasks whose checks only time out"
		f.Advice += "; if it is overloaded, give it more resources, or its health check a longer timeout"
	}
	// The reason of a halted or failed rollout dates from when it ended. Even if that cause is gone by now, the rollout
	// needs an operator to go on.
	if step := nextAttempt(s, svc, releaseFailed); step != "" {
		f.Advice += "; once the cause is gone, " + step
		f.See = Subject{} // a link can't replace this advice
	}
	f.isSilent = ev.lacksData(id) // the volume's finding causes the event, so this one needn't
	return f.causedBy(ev.outageCause(svc, tasks))
}

// nextAttempt says how to continue a service's rollout that won't do so by itself, or returns "".
func nextAttempt(s *api.StackStatus, svc *api.ServiceStatus, releaseFailed bool) string {
	id := spec.ServiceID(s.Stack, svc.Name)
	if state.Halted(svc.Rollout) {
		advice := "`orch rollout resume " + id + "` continues its rollout"
		if mayHaveRefusedOp(svc.Rollout) {
			advice += "; if the cause is in its playbook, change that and deploy it again"
		}
		return advice
	}
	if releaseFailed {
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

// outageCause returns a node that is down or has lost its Docker, if all tasks that a service lacks are on such nodes
// and none has a fault of its own. It needs the tasks, as the service's reason only describes the first unready one.
func (ev *Evidence) outageCause(svc *api.ServiceStatus, tasks []*api.Task) Subject {
	// After a rollout that has failed, the service's state is that rollout's outcome.
	if svc.Failed && svc.State != api.OutcomeRolledBack {
		return Subject{} // it would stay failed once the node is back, whereas a rolled-back service would serve
	}
	explained := map[string]bool{} // the slots that are ready, or whose node has failed
	var failedNodes []*api.Node
	for _, t := range tasks {
		switch {
		case state.Ready(t):
			explained[t.SlotId] = true
		// This comes before hasOwnFault, which would take the agent's message about Docker for the task's own.
		case ev.hasLostRuntime(t):
			explained[t.SlotId] = true
			failedNodes = append(failedNodes, ev.nodeByID(t.NodeId))
		case hasOwnFault(t):
			return Subject{}
		case t.Unreachable && ev.nodeByID(t.NodeId).GetStatus() == api.NodeDown:
			explained[t.SlotId] = true
			failedNodes = append(failedNodes, ev.nodeByID(t.NodeId))
		}
	}
	if len(failedNodes) == 0 || len(explained) < int(svc.Want) {
		return Subject{} // no node has failed, or some slot is unready for another reason
	}
	return subject(KindNode, failedNodes[0].Name) // a finding has only one cause
}

// hasLostRuntime reports whether a task's node is up, but can't see the task, as when Docker doesn't respond.
func (ev *Evidence) hasLostRuntime(t *api.Task) bool {
	return t.Status.GetUnobservedSince() != nil && ev.nodeByID(t.NodeId).GetStatus() == api.NodeUp
}

// hasOwnFault reports whether a task that isn't ready was already in trouble before its node failed, if that did. A
// node that is down reports nothing, so a message such as a failed health check is from before.
func hasOwnFault(t *api.Task) bool {
	keepsFailing := t.Failures > 0 && t.Status.GetReadySince() == nil
	return keepsFailing || t.Status.GetMessage() != ""
}
