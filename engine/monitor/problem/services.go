package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// examineService adds what is wrong with a service now. hasFailed tells whether the stack's release has a finding.
func (p *Evidence) examineService(s *api.StackStatus, svc *api.ServiceStatus, hasFailed bool, add func(Finding)) {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	isFailing := svc.State == api.ServiceFailing || svc.State == api.ServiceFailed
	isRepeated := hasFailed && svc.Failed && svc.Ready >= svc.Want // its rollout failed, and it serves
	next := svc.NextStart
	if next.GetProblem() != "" {
		add(service.finding(CodeServiceUnready, next.Problem, next.Advice).criticalIf(svc.Mode != api.ModeJob).
			causedBy(p.downNode(func(n *api.Node) bool { return n.Name == next.Node })))
	} else if outage := status.Outage(s, svc, p.Now); outage != "" && !isRepeated {
		f := service.finding(CodeServiceUnready, outage, "run `orch explain "+id+"`").withLink(service).
			criticalIf(isFailing || svc.Want > 0 && svc.Ready == 0)
		tasks, isKnown := p.Tasks[id]
		if svc.Failed && svc.Ready > 0 && svc.Mode != api.ModeJob {
			f.Code = CodeServiceFailing
		} else if isKnown && s.Outcome == "" && isOnlyStarting(svc, tasks) {
			f.Severity = Transient
		}
		if svc.Ready == 0 && slices.ContainsFunc(tasks, state.IsSlow) {
			f.Problem += "; orch keeps sending traffic to the tasks whose checks only time out"
			f.Advice += "; if it is overloaded, give it more resources, or its health check a longer timeout"
		}
		if step := nextAttempt(s, svc, hasFailed); step != "" { // its reason is from when it ended, and may be over
			f.Advice, f.See = f.Advice+"; once the cause is gone, "+step, Subject{}
		}
		f.isSilent = p.lacksData(id)
		add(f.causedBy(p.outageCause(svc, tasks)))
	}
	for _, other := range slices.Sorted(maps.Keys(svc.Conflicts)) {
		problem := fmt.Sprintf("service %s also has %s, so clients may reach the wrong one",
			other, svc.Conflicts[other])
		advice := fmt.Sprintf("unless %s gives it up, deploy %s without it, or run `orch stack stop %[2]s`",
			other, s.Stack)
		add(service.finding(CodeServiceConflict, problem, advice).withLink(service).criticalIf(true))
	}
	if svc.OnlyNode != "" {
		problem := fmt.Sprintf("all of its %d tasks run on node %s, although other nodes could take some",
			svc.Want, svc.OnlyNode)
		add(service.finding(CodeServiceOnOneNode, problem, "run `orch rebalance "+s.Stack+"`").
			withRemedy(RemedyRebalance).plannedIf(true))
	}
	for _, sp := range svc.Problems {
		f := service.finding(Code(sp.Code), sp.Text, sp.Advice).criticalIf(true)
		if f.Code == CodeTaskWarning {
			f.Severity = Warning
		} else if sp.Note {
			f.Severity, f.Planned = Note, f.Code == CodeNotListening // its program may be slow to start
		}
		add(f)
	}
	if svc.Maintenance != "" {
		add(service.finding(CodeInMaintenance, svc.Maintenance, "end the maintenance when you are done"))
	}
	if warning := status.OtherWarning(svc); warning != "" {
		advice := "run `orch service inspect " + id + "`"
		if svc.Autoscale != nil {
			advice += ", `orch service scaling " + id + "`"
		} else if svc.Mode == api.ModeJob {
			advice = "run `orch job history " + id + "`"
		}
		add(service.finding(CodeServiceWarning, warning, advice).withLink(service).criticalIf(isFailing))
	}
}

// nextAttempt says how to continue a service's rollout that won't do so by itself. It returns "" if there is none, or
// if the finding about the stack's release has that advice.
func nextAttempt(s *api.StackStatus, svc *api.ServiceStatus, hasFailed bool) string {
	id := spec.ServiceID(s.Stack, svc.Name)
	switch {
	case state.Halted(svc.Rollout):
		return "`orch rollout resume " + id + "` continues its rollout" + unlessRefused(svc.Rollout)
	case hasFailed || svc.Rollout.GetOutcome() != api.OutcomeFailed || svc.Rollout.Release != s.Release:
		return ""
	case s.Phase == api.PhaseRollback:
		return "deploy the version that should run"
	}
	return "`orch rollout retry " + id + "` starts its rollout again"
}

// unlessRefused returns the rest of the advice for a rollout that has halted right after an op that isn't a wait or a
// job. Its policy or its strategy may not allow that op, and then resuming fails in the same way.
func unlessRefused(r *api.Rollout) string {
	if n := len(r.Journal); n >= 2 && r.Journal[n-1].Kind == api.OpFail && !r.Journal[n-2].Ok &&
		!slices.Contains([]string{api.OpWaitHealthy, api.OpRun}, r.Journal[n-2].Kind) {
		return "; if the cause is in its playbook, change that and deploy it again"
	}
	return ""
}

// isOnlyStarting reports whether a service has no ready task only because its tasks are still starting.
func isOnlyStarting(svc *api.ServiceStatus, tasks []*api.Task) bool {
	isInTrouble := func(t *api.Task) bool { return t.Unreachable || t.Failures > 0 || t.NodeId == "" }
	return svc.Mode != api.ModeJob && svc.Ready == 0 && !svc.Failed && svc.State != api.ServiceRollingBack &&
		!slices.ContainsFunc(tasks, isInTrouble)
}

// outageCause returns a node that is down or has lost its Docker, if all tasks that a service lacks are on such nodes
// and none has a fault of its own. The service's reason only describes the first task that isn't ready.
func (p *Evidence) outageCause(svc *api.ServiceStatus, tasks []*api.Task) (cause Subject) {
	explained := map[string]bool{} // the slots that serve, or have a task on a node that is down
	for _, t := range tasks {
		switch {
		case state.Ready(t):
			explained[t.SlotId] = true
		case t.Status.GetUnobservedSince() != nil && p.nodeByID(t.NodeId).GetStatus() == api.NodeUp:
			explained[t.SlotId], cause = true, cmp.Or(cause, subject(KindNode, p.nodeByID(t.NodeId).GetName()))
		case t.Failures > 0 && t.Status.GetReadySince() == nil, t.Status.GetMessage() != "":
			return Subject{}
		case t.Unreachable:
			if node := p.downNode(func(n *api.Node) bool { return n.Id == t.NodeId }); node != (Subject{}) {
				explained[t.SlotId], cause = true, cmp.Or(cause, node)
			}
		}
	}
	if len(explained) < int(svc.Want) || svc.Failed && svc.State != api.OutcomeRolledBack {
		return Subject{}
	}
	return cause
}
