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
	p.countPinnedServices(requests)
	p.uncountReplacedSlots(requests)
	out := make([]Decision, len(requests))
	p.placeMatching(requests, out, Request.goesFirst)
	p.placeMatching(requests, out, func(r Request) bool { return !r.goesFirst() })
	for i, r := range requests {
		if out[i].Node == "" {
			out[i] = p.tryLastResorts(r, out[i].Reason)
		}
	}
	return out
}

// placeMatching decides the requests that match. It batches neighbors, so that the nodes are only filtered and scored
// once for all of them.
func (p *placer) placeMatching(requests []Request, out []Decision, matches func(Request) bool) {
	for start := 0; start < len(requests); {
		r := requests[start]
		if !matches(r) {
			start++
			continue
		}
		end := start + 1
		for end < len(requests) && p.canShareBatch(r, requests[end]) {
			end++
		}
		switch {
		case r.RebalanceFrom != "":
			p.placeIfBetter(requests[start:end], out[start:end])
		case r.needsSeveralTries(): // it is alone in its batch
			out[start] = p.placeOne(r)
		default:
			p.placeBatch(requests[start:end], out[start:end])
		}
		start = end
	}
}

// tryLastResorts tries a refused request on its fallback node, and then in the room of its predecessor. If both
// fail, it keeps the first refusal, which is the one that operators can act on.
func (p *placer) tryLastResorts(r Request, refusal *api.Phrase) Decision {
	if r.FallbackNode != "" && !p.isGroupElsewhere(r.Together, r.FallbackNode) {
		onFallback := r
		onFallback.TieTo(r.FallbackNode, r.PinWhy)
		onFallback.AcceptsInactive = true
		if d := p.placeOne(onFallback); d.Node != "" {
			return d
		}
	}
	if r.Predecessor.Room == RoomAsLastResort {
		r.Predecessor.Room = RoomFree
		if d := p.placeOne(r); d.Node != "" {
			return Decision{Node: d.Node, WhyStopFirst: refusal}
		}
	}
	return Decision{Reason: refusal}
}

// placeBatch places a batch of requests on nodes that pass their own filters and the extra ones.
func (p *placer) placeBatch(requests []Request, out []Decision, extra ...filter) {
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
		if r.Apart.Own != "" {
			p.apartNode[r.Apart.Own] = c.Id
		}
		p.addTask(c, r.Service.Id, r.Task.Id, r.Spec)
		if r.spreadsAsSurge() {
			p.addSurgeTask(c, r.Service.Id)
		}
		c.useKeptRoom(r.Task.SlotId)
		queue.reorder()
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
		if why == nil && r.ExcludesFaultyHosts && p.hasHostFault(r, c.Id) {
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
