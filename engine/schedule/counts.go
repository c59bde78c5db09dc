package schedule

import (
	"container/heap"
	"maps"

	"orch/engine/api"
	"orch/engine/state"
)

// serviceCounts says where a service runs. While web.1 moves from node a to node b, both nodes have a task of it, which
// matters for max_per_node. But only b has the slot, and the score goes by slots.
type serviceCounts struct {
	tasks  map[string]int       // live tasks, by node id
	slots  map[string]int       // slots, by the node id of their newest task
	newest map[string]*api.Task // the live task with the highest attempt, by slot id
	surge  map[string]int       // tasks of surges, by node id; nil until surgeOf has read them
}

func (p *placer) countsOf(service string) *serviceCounts {
	if p.services[service] == nil {
		p.services[service] = newServiceCounts(p.cluster.LiveByNode(service), p.cluster.TasksOf(service))
	}
	return p.services[service]
}

// surgeOf returns how many tasks of a service's surges each node has, by node id.
func (p *placer) surgeOf(service string) map[string]int {
	counts := p.countsOf(service)
	if counts.surge == nil {
		counts.surge = p.cluster.SurgeByNode(service)
	}
	return counts.surge
}

// addSurgeTask counts a task of a surge on a node that was prepared for its request.
func (p *placer) addSurgeTask(c *candidate, service string) {
	p.surgeOf(service)[c.Id]++
	for _, tasks := range c.surgeTasks {
		*tasks++
	}
}

func newServiceCounts(liveByNode map[string]int, tasks []*api.Task) *serviceCounts {
	if liveByNode == nil {
		liveByNode = map[string]int{}
	}
	counts := &serviceCounts{tasks: liveByNode, slots: maps.Clone(liveByNode), newest: map[string]*api.Task{}}
	for _, t := range tasks {
		if newest := counts.newest[t.SlotId]; state.Live(t) && (newest == nil || t.Attempt > newest.Attempt) {
			counts.newest[t.SlotId] = t
		}
	}
	for _, t := range tasks {
		isLeaving := counts.newest[t.SlotId] != t || state.IsSpare(t)
		if state.Live(t) && t.NodeId != "" && isLeaving {
			counts.slots[t.NodeId]--
		}
	}
	return counts
}

// countPinnedServices is a shortcut for services whose requests are all tied to nodes: they are only counted there. So
// restarting one task of a global service doesn't read its counts on a thousand nodes. The counts of the other
// nodes are then meaningless, but no request considers those.
func (p *placer) countPinnedServices(requests []Request) {
	pins := map[string][]string{} // by service
	hasChoice := map[string]bool{}
	for _, r := range requests {
		if r.IsTied() && r.RebalanceFrom == "" {
			pins[r.Service.Id] = append(pins[r.Service.Id], r.Pin)
		} else {
			hasChoice[r.Service.Id] = true
		}
	}
	for service, nodes := range pins {
		if hasChoice[service] {
			continue
		}
		liveByNode := map[string]int{}
		for _, node := range nodes {
			liveByNode[node] = p.cluster.LiveOf(service, node)
		}
		p.services[service] = newServiceCounts(liveByNode, p.cluster.TasksOf(service))
	}
}

// uncountReplacedSlots takes the slots of the requests off their former nodes. A task that is being replaced must not
// influence where others go.
func (p *placer) uncountReplacedSlots(requests []Request) {
	for _, r := range requests {
		if r.RebalanceFrom != "" {
			continue // the slot may well stay where it is
		}
		counts := p.countsOf(r.Service.Id)
		old := counts.newest[r.Task.SlotId]
		isReplaced := old != nil && old.Id != r.Task.Id // a stored task without a node is itself the newest
		if isReplaced && p.node(old.NodeId) != nil {
			counts.slots[old.NodeId]--
			delete(counts.newest, r.Task.SlotId) // so that a second request for the slot doesn't subtract it again
		}
	}
}

// changeCounts adds n tasks of a service, each with its slot, to all counts of a node. That includes the copies
// that prepare has left on c, which the filters and the score read.
func (p *placer) changeCounts(c *candidate, service string, n int) {
	counts := p.countsOf(service)
	counts.tasks[c.Id] += n
	counts.slots[c.Id] += n
	c.serviceTasks += n
	c.serviceSlots += n
	for _, slots := range c.domainSlots {
		*slots += n
	}
	c.tasks += n
	heap.Fix(&p.byLoad, c.heapIndex)
}
