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
func fold(all []Finding) []Finding {
	isCause := func(f Finding) bool {
		return f.cause == Subject{} &&
			(f.isCause || f.Code == CodeServiceUnready || f.Code == CodeServiceFailing)
	}
	causes := map[Subject]*Finding{}
	for i, f := range all {
		if isCause(f) {
			causes[f.Subject] = &all[i]
		}
	}
	for _, f := range all {
		if cause := causes[f.cause]; cause != nil {
			cause.Consequences, cause.Severity = append(cause.Consequences, f), max(cause.Severity, f.Severity)
		}
	}
	order := []Kind{KindService, KindVolume, KindBackup, KindNode} // what users notice comes first
	for _, cause := range causes {
		slices.SortStableFunc(cause.Consequences, func(a, b Finding) int {
			return cmp.Or(cmp.Compare(b.Severity, a.Severity),
				slices.Index(order, a.Subject.Kind)-slices.Index(order, b.Subject.Kind))
		})
	}
	return slices.DeleteFunc(all, func(f Finding) bool { return causes[f.cause] != nil })
}

// downNode returns the first node that is down and matches, or the zero value.
func (p *Evidence) downNode(matches func(*api.Node) bool) Subject {
	for _, n := range p.Nodes {
		if n.Status == api.NodeDown && matches(n) {
			return subject(KindNode, n.Name)
		}
	}
	return Subject{}
}

// nodeByID returns a node, or nil.
func (p *Evidence) nodeByID(id string) *api.Node {
	if i := slices.IndexFunc(p.Nodes, func(n *api.Node) bool { return n.Id == id }); i >= 0 {
		return p.Nodes[i]
	}
	return nil
}

// awaitsReboot reports whether a stack lacks a task because an operator has drained its node to stop it.
func (p *Evidence) awaitsReboot(s *api.StackStatus) bool {
	isHeldUp := func(t *api.Task) bool {
		return !state.Ready(t) && slices.ContainsFunc(p.Nodes, func(n *api.Node) bool {
			return n.DrainStops && (t.NodeId == n.Id || t.NodeId == "")
		})
	}
	return slices.ContainsFunc(s.Services, func(svc *api.ServiceStatus) bool {
		return slices.ContainsFunc(p.Tasks[spec.ServiceID(s.Stack, svc.Name)], isHeldUp)
	})
}
