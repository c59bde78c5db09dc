package schedule

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Explain returns for each node why it can't run the task of a request, sorted by name. Nodes without a reason can.
func Explain(cluster Cluster, r Request) []*api.NodeFit {
	p := newPlacer(cluster)
	filters := filtersFor(r)
	if r.PinIsOptional {
		r.Pin = "" // a node that is only preferred rules out no other
	}
	// As in Place, a task that is tied to a node ignores the constraints of its group.
	if r.Together != nil && r.Pin == "" {
		filters = append(filters, r.Together.constraints(r))
	}
	var all []*api.NodeFit
	for _, c := range p.all() {
		p.prepare(c, r)
		fit := &api.NodeFit{Node: c.Name}
		if r.Pin != "" && c.Id != r.Pin {
			fit.Reasons = append(fit.Reasons, p.pinnedElsewhere(r))
		}
		for _, f := range filters {
			if why := f(c); why != nil {
				fit.Reasons = append(fit.Reasons, phrase.Text(why))
			}
		}
		all = append(all, fit)
	}
	slices.SortFunc(all, func(a, b *api.NodeFit) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// pinnedElsewhere returns what ties the task of a request to another node.
func (p *placer) pinnedElsewhere(r Request) string {
	if r.PinWhy == nil { // the service is global, so each node has its own slot
		return "has a task of its own"
	}
	if c := p.node(r.Pin); c != nil {
		return fmt.Sprintf("isn't %s, where %s is", c.Name, phrase.Text(r.PinWhy))
	}
	return fmt.Sprintf("isn't where %s was: on a node that was removed", phrase.Text(r.PinWhy))
}
