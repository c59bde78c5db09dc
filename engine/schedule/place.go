package schedule

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Request asks for a node for one task.
type Request struct {
	Task    *api.Task
	Service *api.Service
	Spec    *api.TaskSpec
	Stack   *api.StackSpec // declares its volumes and networks
	Pin     string         // id of the only allowed node; empty: any
	PinWhy  *api.Phrase    // what ties the task to it, for people; nil: the service is global
	Loose   bool           // any node will do if Pin can't run the task
	// Unfit returns why the task's volumes rule a node out, by its id, or nil. It may be nil. Requests that are
	// otherwise alike share the first one's.
	Unfit func(node string) *api.Phrase
	// Together is set if the task has to run with others, or should.
	Together *Together
	// Leave is the node of a task that this one shall replace only if that balances the nodes;
	// empty: the task needs a node.
	Leave string
	Avoid string // id of the node that is the last choice
	Keep  string // id of the node that is chosen among those with equally few tasks of the service
	// Instead is the task whose room and ports this one gets on its node, or nil.
	Instead     *api.Task
	InsteadSpec *api.TaskSpec
	// Before is the task that this one replaces, and that may stop first if no node has room for
	// both; nil: it can't.
	Before     *api.Task
	BeforeSpec *api.TaskSpec
	Networked  bool     // it needs networks across hosts
	External   []string // networks that must be on the node
	Volumes    []string // external volumes that must be on the node
	Elsewhere  bool     // only a node whose host hasn't kept this version from starting
	Moves      bool     // its slot has a task that keeps running until there is room for this one
	Tolerant   bool     // the node of Pin will do although it is drained or paused
	Fallback   string   // id of a node that will do although it is drained or paused, if no other one fits
	// Forget is the time up to which failures of the version on a node don't count. Later ones break ties.
	Forget time.Time
	// Wary makes the nodes with such failures the last choice.
	Wary bool
}

// IsTied reports whether only the node of Pin will do.
func (r Request) IsTied() bool { return r.Pin != "" && !r.Loose }

// Decision is the answer to the request at the same position: a node, or the reason why no node
// fits. If both are set, the node has room once Request.Before has stopped, and the reason is why
// no node has room for both tasks.
type Decision struct {
	Node   string
	Reason *api.Phrase
}

// Place decides all requests, each with regard to those before it. Those that data or an anchor ties to a node come
// first, so that no task with a choice takes their room; otherwise their order counts. It only reads the tasks of their
// services and, if they reserve anything, of the nodes that it considers.
func Place(c Cluster, requests []Request) []Decision {
	p := newPlacer(c)
	pins := map[string][]string{} // by service
	for _, r := range requests {
		if r.Pin == "" || r.Loose || r.Leave != "" {
			p.countService(r.Service.Id)
		} else {
			pins[r.Service.Id] = append(pins[r.Service.Id], r.Pin)
		}
	}
	for service, nodes := range pins {
		p.countService(service, nodes...)
	}
	p.vacate(requests)
	out := make([]Decision, len(requests))
	p.placeAll(requests, out, true)
	p.placeAll(requests, out, false)
	for i, r := range requests {
		if out[i].Node == "" && r.Fallback != "" {
			out[i] = p.fallBack(r, out[i])
		}
		if out[i].Node == "" && r.Before != nil {
			r.Instead, r.InsteadSpec = r.Before, r.BeforeSpec
			out[i].Node = p.one(r).Node
		}
	}
	return out
}

// placeAll decides either the requests that go first, or all others.
func (p *placer) placeAll(requests []Request, out []Decision, first bool) {
	for from, to := 0, 1; from < len(requests); from, to = to, to+1 {
		r := requests[from]
		if r.goesFirst() != first {
			continue
		}
		for to < len(requests) && alike(r, requests[to]) {
			to++
		}
		switch {
		case r.Leave != "":
			p.leave(requests[from:to], out[from:to])
		case r.isSingle():
			out[from] = p.one(r)
		default:
			p.group(requests[from:to], out[from:to])
		}
	}
}

// goesFirst reports whether data or an anchor leaves a task only one node, and it has no other to stay on.
func (r Request) goesFirst() bool { return r.IsTied() && r.PinWhy != nil && !r.Moves }

// fallBack places a refused request on its fallback, unless it has to run with tasks that were placed elsewhere.
func (p *placer) fallBack(r Request, refused Decision) Decision {
	if r.Together != nil && cmp.Or(p.joined[r.Together.ID], r.Fallback) != r.Fallback {
		return refused
	}
	r.Pin, r.Loose, r.Tolerant = r.Fallback, false, true
	if d := p.one(r); d.Node != "" {
		return d
	}
	return refused
}

// alike reports whether two requests differ in nothing that a filter or a score depends on.
func alike(a, b Request) bool {
	return !a.isSingle() && !b.isSingle() && a.goesFirst() == b.goesFirst() &&
		a.Service.Id == b.Service.Id && a.Task.Version == b.Task.Version && a.Pin == b.Pin &&
		a.Leave == b.Leave && a.Avoid == b.Avoid && a.Keep == b.Keep && a.Tolerant == b.Tolerant &&
		a.Wary == b.Wary && a.Forget.Equal(b.Forget) &&
		a.Elsewhere == b.Elsewhere && a.Instead == nil && b.Instead == nil && slices.Equal(a.Volumes, b.Volumes)
}

// vacate removes the slots that requests are for from the counts.
func (p *placer) vacate(requests []Request) {
	for _, r := range requests {
		old := p.newest[r.Task.SlotId]
		if r.Leave == "" && old != nil && old.Id != r.Task.Id && p.node(old.NodeId) != nil {
			p.perSlot[old.ServiceId][old.NodeId]--
			delete(p.newest, r.Task.SlotId)
		}
	}
}

// group places requests that are alike, on nodes that pass their filters and some more.
func (p *placer) group(requests []Request, out []Decision, more ...filter) {
	first := requests[0]
	filters := append(filtersFor(first), more...)
	var fit []*candidate
	refused := refusals{}
	// Nodes that fit and have no task of the service. Each takes at least one, and is better than any busier node.
	unused := 0
	for c := range p.candidates(first, func() bool { return unused >= len(requests) }) {
		p.prepare(c, first)
		why := explain(filters, c)
		if why == nil && first.Elsewhere && p.hasHostFault(first, c.Id) {
			why = phrase.CannotStart
		}
		if why != nil {
			refused.add(why)
			continue
		}
		c.near = 0
		c.failed = first.Pin == "" && p.hasFailed(first, c.Id)
		c.avoided = first.Pin == "" && c.Id == first.Avoid || c.failed && first.Wary
		c.keep = c.Id == first.Keep
		if fit = append(fit, c); c.slots == 0 && !c.failed && !c.avoided {
			unused++
		}
	}
	queue := &byScore{nodes: fit}
	if spread := first.Service.Spec.GetPlacement().GetSpread(); len(spread) > 0 && first.Pin == "" {
		queue.spread = true
		p.neighbourhoods(fit, first.Service.Id, spread)
	} else {
		heap.Init(queue)
	}
	for i, r := range requests {
		for queue.Len() > 0 {
			c := queue.best()
			if why := explain(filters, c); why != nil { // filled up by the group itself
				refused.add(why)
				queue.drop()
				continue
			}
			out[i].Node = c.Id
			p.take(c, r.Service.Id, r.Task.Id, r.Spec)
			c.mine++
			c.slots++
			queue.taken()
			break
		}
		if out[i].Node == "" {
			out[i].Reason = refused.reason(p.size)
			if first.Pin != "" {
				out[i].Reason = phrase.NodeGone
				if first.PinWhy != nil {
					out[i].Reason = phrase.PinnedGone(first.PinWhy)
				}
				for _, misfit := range refused {
					out[i].Reason = pinned(first, p.node(first.Pin), misfit.Why)
				}
			}
		}
	}
}

// neighbourhoods gives each candidate the counts of the service's tasks on nodes that share its
// values of the spread keys; the first key has the highest weight.
func (p *placer) neighbourhoods(fit []*candidate, service string, spread []string) {
	counts := map[string]*int{}
	count := func(name string) *int {
		if counts[name] == nil {
			counts[name] = new(int)
		}
		return counts[name]
	}
	paths := p.domains(spread)
	for node, n := range p.perSlot[service] {
		if c := p.node(node); c != nil && n > 0 {
			for _, name := range paths[c.at] {
				*count(name) += n
			}
		}
	}
	for _, c := range fit {
		c.around = c.around[:0]
		for _, name := range paths[c.at] {
			c.around = append(c.around, count(name))
		}
	}
}

// domains returns the nested groups that each node belongs to, by its values of the spread keys.
func (p *placer) domains(spread []string) [][]string {
	key := strings.Join(spread, "\x00")
	if all, known := p.paths[key]; known {
		return all
	}
	all := make([][]string, p.size)
	for i, c := range p.all() {
		path := ""
		for _, key := range spread {
			path += "/" + spec.NodeValue(c.Node, key)
			all[i] = append(all[i], path)
		}
	}
	if p.paths == nil {
		p.paths = map[string][][]string{}
	}
	p.paths[key] = all
	return all
}

// byScore keeps the best candidate first: as a heap, since a task changes only the score of its own
// node, or, with spread, where it changes those of many, by comparing all.
type byScore struct {
	nodes  []*candidate
	spread bool
}

func (q *byScore) best() *candidate {
	if q.spread {
		least := 0
		for i, c := range q.nodes {
			c.near = 0
			for _, n := range c.around {
				c.near = c.near*10_000 + *n
			}
			if q.Less(i, least) {
				least = i
			}
		}
		q.Swap(0, least)
	}
	return q.nodes[0]
}

// drop removes the best candidate.
func (q *byScore) drop() {
	if !q.spread {
		heap.Pop(q)
		return
	}
	q.Swap(0, q.Len()-1)
	q.Pop()
}

// taken updates the order after the best candidate got a task.
func (q *byScore) taken() {
	if !q.spread {
		heap.Fix(q, 0)
		return
	}
	for _, n := range q.nodes[0].around {
		*n++
	}
}

// Len, Swap, Push, Pop and Less implement heap.Interface.
func (q *byScore) Len() int      { return len(q.nodes) }
func (q *byScore) Swap(i, j int) { q.nodes[i], q.nodes[j] = q.nodes[j], q.nodes[i] }
func (q *byScore) Push(x any)    { q.nodes = append(q.nodes, x.(*candidate)) }
func (q *byScore) Pop() any {
	last := len(q.nodes) - 1
	c := q.nodes[last]
	q.nodes = q.nodes[:last]
	return c
}

// Less reports whether node i is a better choice than node j.
func (q *byScore) Less(i, j int) bool {
	a, b := q.nodes[i], q.nodes[j]
	switch order := cmp.Or(cmp.Compare(a.near, b.near), cmp.Compare(a.slots, b.slots)); {
	case a.avoided != b.avoided:
		return b.avoided
	case order != 0:
		return order < 0
	case a.failed != b.failed:
		return b.failed
	case a.keep != b.keep:
		return a.keep
	}
	return cmp.Or(cmp.Compare(a.total, b.total), strings.Compare(a.Id, b.Id)) < 0
}
