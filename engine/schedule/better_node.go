package schedule

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// This file decides whether moving a running task improves the balance, both for Rebalance and for requests with
// RebalanceFrom. Nodes are compared as if the task had left already. If node a has 3 tasks of web and node b has 1,
// that is 2 against 1, so the task moves. With 2 and 1 it is a tie, which the nodes' total numbers of tasks decide in
// the same way. Only a strict gain counts, so no move causes another one in the opposite direction. With spread keys,
// the domains are compared first.

// placeIfBetter decides a batch of requests whose tasks may leave the same node. Each gets the best node that
// improves the balance, or none. The old node's counts stay as they are, because its tasks still run. That doesn't
// move too many, as the control loop asks to move at most one task of a service from each node (planRebalancing).
func (p *placer) placeIfBetter(requests []Request, out []Decision) {
	first := requests[0]
	from := p.node(first.RebalanceFrom)
	fit := p.fitting(first, from)
	room := roomFilters(first)
	for i, r := range requests {
		var to *candidate
		// from is nil if the node was removed. A pinned task has no choice of nodes.
		if from != nil && r.Pin == "" {
			to = betterNode(from, fit, room)
		}
		if to == nil {
			out[i].Reason = phrase.NoBetterNode
			continue
		}
		out[i].Node = to.Id
		p.addTask(to, r.Service.Id, r.Task.Id, r.Spec)
	}
}

// fitting returns the nodes that fit a request if they have room, prepared for comparisons. It includes the node
// current, unless that is nil, even if it doesn't fit, because the others are compared with its counts.
func (p *placer) fitting(r Request, current *candidate) []*candidate {
	filters := fixedFilters(r)
	var fit []*candidate
	for _, c := range p.all() {
		p.prepare(c, r)
		if c == current || firstRefusal(filters, c) == nil {
			c.failed = p.hasFailed(r, c.Id)
			fit = append(fit, c)
		}
	}
	if spread := r.Service.Spec.GetPlacement().GetSpread(); len(spread) > 0 {
		p.countDomains(fit, r.Service.Id, spread)
	}
	return fit
}

// betterNode returns the best node of fit to move a task of from to, or nil if no move improves the balance.
func betterNode(from *candidate, fit []*candidate, room []filter) *candidate {
	var best *candidate
	for _, c := range fit {
		// Is c less busy than from would be without the task?
		improvesBalance := c != from && compareLoad(from, c, from) < 0
		if !improvesBalance {
			continue
		}
		isBestSoFar := best == nil || isBetterTarget(from, c, best)
		if isBestSoFar && firstRefusal(room, c) == nil {
			best = c
		}
	}
	return best
}

// isBetterTarget reports whether a task of from had better move to a than to b, in the order of Place.
func isBetterTarget(from, a, b *candidate) bool {
	if order := compareServiceLoad(from, a, b); order != 0 {
		return order < 0
	}
	if a.failed != b.failed {
		return b.failed
	}
	return a.load().less(b.load())
}

// compareLoad compares a and b by the tasks of the service, and then by all tasks. It is negative if a is less busy.
// The task that is about to leave the node from isn't counted; from is nil if there is no such task.
func compareLoad(from, a, b *candidate) int {
	if order := compareServiceLoad(from, a, b); order != 0 {
		return order
	}
	return cmp.Compare(a.tasks-a.leaving(from), b.tasks-b.leaving(from))
}

// compareServiceLoad is like compareLoad, but only counts the service's tasks: in each domain, and then on the node.
func compareServiceLoad(from, a, b *candidate) int {
	for level := range a.domainSlots {
		if order := cmp.Compare(a.stayingInDomain(level, from), b.stayingInDomain(level, from)); order != 0 {
			return order
		}
	}
	return cmp.Compare(a.serviceTasks-a.leaving(from), b.serviceTasks-b.leaving(from))
}

// leaving returns how many tasks c loses if one leaves the node from.
func (c *candidate) leaving(from *candidate) int {
	if c == from {
		return 1
	}
	return 0
}

// stayingInDomain returns how many slots of the service stay in one of c's domains if a task leaves the node from.
func (c *candidate) stayingInDomain(level int, from *candidate) int {
	slots := *c.domainSlots[level]
	// The nodes of a domain share one counter, so this compares pointers.
	isSameDomain := from != nil && c.domainSlots[level] == from.domainSlots[level]
	if isSameDomain {
		return slots - 1
	}
	return slots
}

// whyBetter returns why a task is better on to than on from.
func whyBetter(service string, spread []string, from, to *candidate) *api.Phrase {
	for level := range from.domainSlots {
		fromSlots, toSlots := *from.domainSlots[level], *to.domainSlots[level]
		if fromSlots-1 > toSlots {
			return phrase.InDomain(spread[level], phrase.FewerOfService(to.Name, toSlots, service, fromSlots))
		}
	}
	if from.serviceTasks-1 > to.serviceTasks {
		return phrase.FewerOfService(to.Name, to.serviceTasks, service, from.serviceTasks)
	}
	return phrase.FewerTasks(to.Name, to.tasks, from.tasks)
}
