package problem

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// fold moves each finding that has a cause into the consequences of the finding about that cause. The checks only
// name a cause that explains the whole finding, so a fault that would outlast it remains a finding of its own.
//
// If node a is down, the findings about its services and volumes name it as their cause, and only the node's finding is
// left in the result. A finding whose cause has no finding stays where it is.
func fold(all []Finding) (folded []Finding) {
	causeIndex := map[Subject]int{}
	for i, f := range all {
		if f.mayExplainOthers() {
			causeIndex[f.Subject] = i // of several findings about one subject, the last one wins
		}
	}
	consequences := map[int][]Finding{} // by the index of their cause
	for _, f := range all {
		if i, isExplained := causeIndex[f.cause]; isExplained {
			consequences[i] = append(consequences[i], f)
		}
	}
	for i, f := range all {
		if _, isExplained := causeIndex[f.cause]; !isExplained {
			folded = append(folded, f.withConsequences(consequences[i]))
		}
	}
	return folded
}

// withConsequences attaches the findings that f explains, the worst first, and makes it at least as severe as they are.
func (f Finding) withConsequences(all []Finding) Finding {
	if len(all) == 0 {
		return f
	}
	order := []Kind{KindStack, KindService, KindVolume, KindBackup, KindNode} // what users notice comes first
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity),
			slices.Index(order, a.Subject.Kind)-slices.Index(order, b.Subject.Kind))
	})
	f.Consequences = all
	f.Severity = max(f.Severity, all[0].Severity)
	return f
}

// mayExplainOthers reports whether a finding takes in the findings that name its subject as their cause.
func (f Finding) mayExplainOthers() bool {
	if f.cause != (Subject{}) {
		return false // consequences have no consequences of their own
	}
	// The outage of a service explains the failure of its release.
	return f.isCause || f.Code == CodeServiceUnready || f.Code == CodeServiceFailing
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
