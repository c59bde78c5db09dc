package schedule

import (
	"cmp"
	"container/heap"
	"strconv"
	"strings"

	"orch/engine/spec"
)

// setPreferences notes what speaks for or against a node that fits a request.
func (p *placer) setPreferences(c *candidate, r Request) {
	c.preferred = c.Id == r.PreferNode
	if r.Pin != "" { // there is no other node to prefer
		c.failed, c.avoided = false, false
		return
	}
	c.failed = p.hasFailed(r, c.Id)
	c.avoided = p.isLastChoice(c, r)
}

// isLastChoice reports whether a task should only go to a node if no other one fits.
func (p *placer) isLastChoice(c *candidate, r Request) bool {
	if c.Id == r.AvoidNode {
		return true
	}
	// A volume and its history should not be lost together. The other one may have been placed just now.
	nodeOfOtherVolume := cmp.Or(p.apartNode[r.Apart.From], r.Apart.Node)
	if c.Id == nodeOfOtherVolume {
		return true
	}
	return c.failed && r.AvoidsFailedNodes
}

// orderByScore returns a queue of the nodes that fit a request.
func (p *placer) orderByScore(r Request, fit []*candidate) *byScore {
	queue := &byScore{nodes: fit}
	spread := r.Service.Spec.GetPlacement().GetSpread()
	if r.spreadsAsSurge() {
		p.countSurge(fit, r.Service.Id, spread)
	}
	if len(spread) > 0 && r.Pin == "" {
		queue.spread = true
		p.countDomains(fit, r.Service.Id, spread)
	} else {
		heap.Init(queue)
	}
	return queue
}

// countDomains counts the slots of a service in each domain, and sets the domainSlots of the candidates.
func (p *placer) countDomains(fit []*candidate, service string, spread []string) {
	countersOf := p.sumByDomain(p.countsOf(service).slots, spread)
	for _, c := range fit {
		c.domainSlots = append(c.domainSlots, countersOf(c)...)
	}
}

// countSurge sets the surgeTasks of the candidates.
func (p *placer) countSurge(fit []*candidate, service string, spread []string) {
	byNode := p.surgeOf(service)
	if len(spread) > 0 { // this reads all nodes
		countersOf := p.sumByDomain(byNode, spread)
		for _, c := range fit {
			c.surgeTasks = countersOf(c)
		}
	}
	for _, c := range fit {
		c.surgeTasks = append(c.surgeTasks, new(byNode[c.Id]))
	}
}

// sumByDomain adds up counts by node id for each domain. It returns a function that gives the counters of a node's
// domains, which all nodes of a domain share.
func (p *placer) sumByDomain(byNode map[string]int, spread []string) func(*candidate) []*int {
	byDomain := map[string]*int{}
	paths := p.domains(spread)
	countersOf := func(c *candidate) (counters []*int) {
		for _, name := range paths[c.index] {
			if byDomain[name] == nil {
				byDomain[name] = new(int)
			}
			counters = append(counters, byDomain[name])
		}
		return counters
	}
	for node, n := range byNode {
		if c := p.node(node); c != nil && n > 0 {
			for _, counter := range countersOf(c) {
				*counter += n
			}
		}
	}
	return countersOf
}

// domains returns the names of the domains of each node, such as `"eu"` and `"eu""rack1"`, by candidate.index. Values
// are quoted, so that no two domains have the same name, whatever their labels contain.
func (p *placer) domains(spread []string) [][]string {
	key := strings.Join(spread, "\x00")
	if all, known := p.paths[key]; known {
		return all
	}
	all := make([][]string, p.size)
	for i, c := range p.all() {
		path := ""
		for _, label := range spread {
			path += strconv.Quote(spec.NodeValue(c.Node, label))
			all[i] = append(all[i], path)
		}
	}
	if p.paths == nil {
		p.paths = map[string][][]string{}
	}
	p.paths[key] = all
	return all
}

// byScore keeps the best candidate first. Without spread it is a heap, since a new task only changes the score of its
// own node. With spread it changes the scores of whole domains, so all nodes are compared again for each task.
type byScore struct {
	nodes  []*candidate
	spread bool
}

// best moves the best candidate to the front, and returns it.
func (q *byScore) best() *candidate {
	if !q.spread {
		return q.nodes[0]
	}
	best := 0
	for i := range q.nodes {
		if q.Less(i, best) {
			best = i
		}
	}
	q.Swap(0, best)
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

// reorder restores the order after the best candidate got a task.
func (q *byScore) reorder() {
	if !q.spread {
		heap.Fix(q, 0)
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

// Less reports whether node i is a better choice than node j. The first criterion in which they differ decides.
func (q *byScore) Less(i, j int) bool {
	a, b := q.nodes[i], q.nodes[j]
	if a.avoided != b.avoided {
		return b.avoided
	}
	// Once a surge is adopted, only its own tasks are left. If the old ones counted as much, two replicas on a and b
	// could both be replaced on c.
	for level, tasks := range a.surgeTasks {
		if other := b.surgeTasks[level]; *tasks != *other {
			return *tasks < *other
		}
	}
	for level, slots := range a.domainSlots { // zones decide before their racks
		if other := b.domainSlots[level]; *slots != *other {
			return *slots < *other
		}
	}
	switch {
	case a.serviceSlots != b.serviceSlots:
		return a.serviceSlots < b.serviceSlots
	case a.failed != b.failed:
		return b.failed
	case a.preferred != b.preferred:
		return a.preferred
	}
	return a.load().less(b.load())
}
