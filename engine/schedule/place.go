package schedule

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Place decides all requests, each with regard to those before it. Those that data or an anchor ties to a node come
// first, so that no task with a choice takes their room; otherwise their order counts. It only reads the tasks of their
// services and, if they reserve anything, of the nodes that it considers.
func Place(c Cluster, requests []Request) []Decision {
	p := newPlacer(c)
	// vacate corrects the counts that countServices reads, so it comes second.
	p.countServices(requests)
	p.vacate(requests)
	out := make([]Decision, len(requests))
	p.placeMatching(requests, out, Request.goesFirst)
	p.placeMatching(requests, out, func(r Request) bool { return !r.goesFirst() })
	// Refused requests have two last resorts: their fallback node, and the room of the task that they replace.
	for i, r := range requests {
		if out[i].Node == "" && r.Fallback != "" {
			out[i] = p.fallBack(r, out[i])
		}
		if out[i].Node == "" && r.Before != nil {
			// Try again as if the old task (Before) had stopped: the room of Instead counts as free.
			r.Instead, r.InsteadSpec = r.Before, r.BeforeSpec
			// The first refusal stays as the reason, whether or not this finds a node. Together with a node, it tells
			// the caller that the old task has to stop first.
			out[i].Node = p.placeOne(r).Node
		}
	}
	return out
}

// countServices counts the tasks of the requests' services. If all requests of a service are tied to nodes, it only
// counts on those.
func (p *placer) countServices(requests []Request) {
	pins := map[string][]string{} // by service
	for _, r := range requests {
		if r.IsTied() && r.Leave == "" {
			pins[r.Service.Id] = append(pins[r.Service.Id], r.Pin)
		} else {
			p.countService(r.Service.Id)
		}
	}
	for service, nodes := range pins {
		p.countService(service, nodes...) // does nothing if the service was counted on all nodes above
	}
}

// placeMatching decides the requests that match. Neighbors that are alike are decided together, so that the nodes are
// only filtered and scored once for all of them.
func (p *placer) placeMatching(requests []Request, out []Decision, matches func(Request) bool) {
	for start := 0; start < len(requests); {
		r := requests[start]
		if !matches(r) {
			start++
			continue
		}
		// Requests that are alike agree in goesFirst, so they match too.
		end := start + 1
		for end < len(requests) && areAlike(r, requests[end]) {
			end++
		}
		switch {
		case r.Leave != "": // an optional move off that node, which is only made if it improves the balance
			p.placeIfBetter(requests[start:end], out[start:end])
		case r.isSingle(): // it has a loose pin or a group; no request is alike to it, so end is start+1
			out[start] = p.placeOne(r)
		default:
			p.placeAlike(requests[start:end], out[start:end])
		}
		start = end
	}
}

// fallBack tries a refused request on its Fallback node, even if that is drained or paused. It keeps the refusal if the
// task's group has been placed on another node, or if the fallback doesn't fit either.
func (p *placer) fallBack(r Request, refused Decision) Decision {
	if r.Together != nil {
		if node := p.groupNode[r.Together.ID]; node != "" && node != r.Fallback {
			return refused
		}
	}
	r.Pin = r.Fallback
	r.Loose = false   // no other node will do
	r.Tolerant = true // of a drain or pause
	if d := p.placeOne(r); d.Node != "" {
		return d
	}
	return refused
}

// vacate removes the slots that requests are for from the counts of their former nodes. A task that is being replaced
// must not influence where others go.
func (p *placer) vacate(requests []Request) {
	for _, r := range requests {
		old := p.newest[r.Task.SlotId]
		// A request with Leave is an optional move, so its slot still counts on the node where it runs.
		replacesOld := r.Leave == "" && old != nil && old.Id != r.Task.Id
		if replacesOld && p.node(old.NodeId) != nil {
			p.slotsByNode[old.ServiceId][old.NodeId]--
			delete(p.newest, r.Task.SlotId) // so that a second request for the slot doesn't subtract it again
		}
	}
}

// placeAlike places requests that are alike, on nodes that pass their own filters and the extra ones.
func (p *placer) placeAlike(requests []Request, out []Decision, extra ...filter) {
	first := requests[0]
	filters := append(filtersFor(first), extra...)
	refused := refusals{}
	queue := p.orderByScore(first, p.shortlist(first, len(requests), filters, refused))
	for i, r := range requests {
		c := bestWithRoom(queue, filters, refused)
		if c == nil {
			out[i].Reason = p.whyUnplaced(first, refused)
			continue
		}
		out[i].Node = c.Id
		p.addTask(c, r.Service.Id, r.Task.Id, r.Spec)
		// The filters and the queue read the candidate's copies of the counts, which addTask doesn't update.
		c.serviceTasks++
		c.serviceSlots++
		queue.taken()
	}
}

// shortlist returns nodes that fit a request, among which are the best ones for so many tasks. It adds the nodes that
// it has ruled out to refused.
func (p *placer) shortlist(r Request, tasks int, filters []filter, refused refusals) []*candidate {
	var fit []*candidate
	// An ideal node has no slot of the service and no recent failure of the version, and the request doesn't avoid it.
	// It takes at least one task and is better than any busier node. So without spread, candidates starts with the
	// least busy nodes, and stops once there is an ideal one for each task.
	ideal := 0
	for c := range p.candidates(r, func() bool { return ideal >= tasks }) {
		p.prepare(c, r)
		why := firstRefusal(filters, c)
		// Elsewhere rules out the nodes whose host has kept this version from starting.
		if why == nil && r.Elsewhere && p.hasHostFault(r, c.Id) {
			why = phrase.CannotStart
		}
		if why != nil {
			refused.add(why)
			continue
		}
		p.setPreferences(c, r)
		fit = append(fit, c)
		if c.serviceSlots == 0 && !c.failed && !c.avoided {
			ideal++
		}
	}
	return fit
}

// bestWithRoom returns the best node of a queue, or nil. It drops the nodes that earlier tasks have filled up.
func bestWithRoom(queue *byScore, filters []filter, refused refusals) *candidate {
	for queue.Len() > 0 {
		c := queue.best()
		why := firstRefusal(filters, c)
		if why == nil {
			return c
		}
		refused.add(why)
		queue.drop()
	}
	return nil
}

// whyUnplaced returns the reason for a request that has found no node.
func (p *placer) whyUnplaced(r Request, refused refusals) *api.Phrase {
	if r.Pin == "" {
		return refused.reason(p.size)
	}
	// Only the pinned node was considered. So there is one refusal, or none if that node no longer exists.
	for _, misfit := range refused {
		return pinnedRefusal(r, p.node(r.Pin), misfit.Why)
	}
	if r.PinWhy != nil {
		return phrase.PinnedGone(r.PinWhy)
	}
	return phrase.NodeGone
}
