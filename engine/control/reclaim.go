package control

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
)

// A task that was scaled away may linger for long to finish its requests. Its room counts as free meanwhile: if a new
// task needs that room, the lingering task's drain is ended, and the new task is placed in a later pass.
//
// For example, web.3 and web.4 linger on node a, and db.1 fits nowhere. reclaim asks the scheduler again, first without
// the tasks that are about to end anyway, and then also without all lingering tasks. If db.1 now fits on a, makeRoom
// finds that web.3 can stay, and only ends web.4. These placements are trials, and give no task a node.

// reclaim finds room among the tasks that were scaled away for the requests that lack it, and ends the drain of only
// the lingering tasks that are in their way. It takes the node out of the decisions on such requests, so a task that
// would have stopped its predecessor first waits for that room instead.
func (p *planner) reclaim(
	cluster busyCluster, requests []schedule.Request, decisions []schedule.Decision, followed state.Followed,
) {
	search := roomSearch{requests: requests, decisions: decisions}
	for i, d := range decisions {
		// A decision with both a node and a reason lacks room too: the task only fits once its predecessor has stopped.
		// Leave is set for a move that only improves the balance.
		if d.Node != "" && d.Reason == nil {
			search.placed = append(search.placed, pinTo(d.Node, requests[i]))
		} else if requests[i].Leave == "" { // a better balance isn't worth cutting requests
			search.waiting = append(search.waiting, i)
		}
	}
	if len(search.waiting) == 0 {
		return
	}
	// The first trial keeps all lingering tasks. If it places every request, no drain has to end in this pass.
	search.retry(vacatedCluster{cluster, noTask})
	if len(search.waiting) == 0 {
		return
	}
	search.retry(vacatedCluster{cluster, everyTask})

	// The requests that fitted from the start are included, because they take room on the same nodes.
	byNode := map[string][]schedule.Request{}
	for _, r := range search.placed {
		byNode[r.Pin] = append(byNode[r.Pin], r)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		p.makeRoom(node, byNode[node], followed)
	}
}

// roomSearch is the progress of reclaim.
type roomSearch struct {
	requests  []schedule.Request
	decisions []schedule.Decision // one for each request
	placed    []schedule.Request  // those that have or will have room, each pinned to its node
	waiting   []int               // indexes of those that still lack room
}

// retry places the waiting requests in a cluster with more room, after the ones that are placed already.
func (s *roomSearch) retry(cluster vacatedCluster) {
	var retried []schedule.Request
	for _, i := range s.waiting {
		r := s.requests[i]
		if s.decisions[i].Node != "" {
			r.Before = nil // it is known to fit in its predecessor's place, and the question is whether both fit
		}
		retried = append(retried, r)
	}
	results := schedule.Place(cluster, slices.Concat(s.placed, retried))[len(s.placed):]
	var stillWaiting []int
	for k, i := range s.waiting {
		if results[k].Node == "" {
			stillWaiting = append(stillWaiting, i)
			continue
		}
		s.placed = append(s.placed, pinTo(results[k].Node, retried[k]))
		s.decisions[i].Node = "" // it waits, with the scheduler's first reason, until that room is really free
	}
	s.waiting = stillWaiting
}

// pinTo returns a request that repeats a decision of the scheduler. It allows only that node, even if it is drained or
// paused (Tolerant), and clears the fields that could choose another node or reject this one for the balance.
func pinTo(node string, r schedule.Request) schedule.Request {
	r.Pin = node
	r.Loose = false
	r.Tolerant = true
	r.Leave = ""
	r.Fallback = ""
	return r
}

// makeRoom ends the drain of the lingering tasks of a node that don't fit beside the requests for it. It starts from a
// node without any of them, and puts back one after the other if all requests still fit then.
func (p *planner) makeRoom(node string, requests []schedule.Request, followed state.Followed) {
	stays := map[string]bool{}
	// This busyCluster's TasksOf is empty. The scheduler uses that for the balance, but these requests are pinned.
	cluster := vacatedCluster{busyCluster{View: p.view}, func(t *api.Task) bool { return !stays[t.Id] }}
	isRefused := func(d schedule.Decision) bool { return d.Node == "" }
	for _, t := range p.view.TasksOn(node) {
		if !state.IsLingering(t) {
			continue
		}
		stays[t.Id] = true
		if slices.ContainsFunc(schedule.Place(cluster, requests), isRefused) {
			stays[t.Id] = false
			// The task's service may have no plan in this pass, so the change goes straight into an entry.
			// Cut records how many requests the task loses.
			p.merge(&api.Changes{Change: []*api.TaskChange{{Id: t.Id, Drained: true, Cut: followed.InFlight[t.Id]}}})
		}
	}
}

// vacatedCluster is a cluster without some of the lingering tasks, and without the other tasks that were scaled away
// and are about to end or to linger.
type vacatedCluster struct {
	busyCluster
	leavesOut func(lingering *api.Task) bool
}

// noTask and everyTask are values for vacatedCluster.leavesOut.
func noTask(*api.Task) bool { return false }

func everyTask(*api.Task) bool { return true }

func (v vacatedCluster) isGone(t *api.Task) bool {
	if state.IsLingering(t) {
		return v.leavesOut(t)
	}
	if !state.IsScaledAway(t) {
		return false
	}
	// A task in its default drain soon either ends or lingers. If it lingers, a later pass can end its drain. A task
	// with a longer drain keeps its room until it has drained.
	return t.Drained || state.DrainEnd(v.View, t).Sub(t.StopSince.AsTime()) <= spec.DefaultDrain
}

// TasksOn, LiveOf and LiveByNode hide the tasks that are gone from the scheduler.
func (v vacatedCluster) TasksOn(node string) []*api.Task {
	return slices.DeleteFunc(v.busyCluster.TasksOn(node), v.isGone)
}

func (v vacatedCluster) LiveOf(service, node string) (n int) {
	for _, t := range v.TasksOn(node) {
		if t.ServiceId == service && state.IsReplica(t) {
			n++
		}
	}
	return n
}

func (v vacatedCluster) LiveByNode(service string) map[string]int {
	live := v.busyCluster.LiveByNode(service)
	for _, t := range v.TasksOf(service) {
		if v.isGone(t) { // only live replicas are scaled away, so it was counted
			live[t.NodeId]--
		}
	}
	return live
}
