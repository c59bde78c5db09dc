package problem

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// fold moves each finding that has a cause into the consequences of the finding about that cause. The checks only
// name a cause that explains the whole finding, so a fault that would outlast it remains a finding of its own.
//
// If node a is down, the findings about its services and volumes name it as their cause, and only the node's finding is
// left in the result. A finding whose cause has no finding stays where it is.
func fold(all []Finding) []Finding {
	causes := map[Subject]*Finding{}
	for i, f := range all {
		if f.mayExplainOthers() {
			causes[f.Subject] = &all[i] // of several findings about one subject, the last one wins
		}
	}
	for _, f := range all {
		if cause := causes[f.cause]; cause != nil {
			cause.Consequences = append(cause.Consequences, f)
			cause.Severity = max(cause.Severity, f.Severity)
		}
	}
	order := []Kind{KindService, KindVolume, KindBackup, KindNode} // what users notice comes first
	for _, cause := range causes {
		slices.SortStableFunc(cause.Consequences, func(a, b Finding) int {
			return cmp.Or(cmp.Compare(b.Severity, a.Severity),
				slices.Index(order, a.Subject.Kind)-slices.Index(order, b.Subject.Kind))
		})
	}
	// This moves the elements that causes points to, so it has to come last.
	return slices.DeleteFunc(all, func(f Finding) bool { return causes[f.cause] != nil })
}

// mayExplainOthers reports whether a finding takes in the findings that name its subject as their cause.
func (f Finding) mayExplainOthers() bool {
	if f.cause != (Subject{}) {
		return false // consequences have no consequences of their own
	}
	// The outage of a service explains the failure of its release.
	return f.isCause || f.Code == CodeServiceUnready || f.Code == CodeServiceFailing
}

// downNode returns the first node that is down and matches, or the zero value.
func (ev *Evidence) downNode(matches func(*api.Node) bool) Subject {
	for _, n := range ev.Nodes {
		if n.Status == api.NodeDown && matches(n) {
			return subject(KindNode, n.Name)
		}
	}
	return Subject{}
}

// nodeByID returns a node, or nil.
func (ev *Evidence) nodeByID(id string) *api.Node {
	if i := slices.IndexFunc(ev.Nodes, func(n *api.Node) bool { return n.Id == id }); i >= 0 {
		return ev.Nodes[i]
	}
	return nil
}

// awaitsReboot reports whether a stack lacks a task because an operator has drained its node to stop it.
func (ev *Evidence) awaitsReboot(s *api.StackStatus) bool {
	for _, svc := range s.Services {
		for _, t := range ev.Tasks[spec.ServiceID(s.Stack, svc.Name)] {
			if !state.Ready(t) && ev.mayAwaitStoppedNode(t) {
				return true
			}
		}
	}
	return false
}

// mayAwaitStoppedNode reports whether a task is on a node that is drained with --stop. A task that has no node may be
// waiting for any such node.
func (ev *Evidence) mayAwaitStoppedNode(t *api.Task) bool {
	if t.NodeId == "" {
		return slices.ContainsFunc(ev.Nodes, (*api.Node).GetDrainStops)
	}
	return ev.nodeByID(t.NodeId).GetDrainStops()
}
