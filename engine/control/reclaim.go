package control

import (
	"cmp"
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
// the lingering tasks that are in their way. It returns the revised decisions: a task that would have stopped its
// predecessor first waits for that room instead.
func (p *planner) reclaim(
	cluster loadedCluster, requests []schedule.Request, decisions []schedule.Decision, followed state.NodeProgress,
) []schedule.Decision {
	search := roomSearch{requests: requests, decisions: slices.Clone(decisions)}
	for i, d := range decisions {
		if d.Node != "" && d.WhyStopFirst == nil {
			search.placed = append(search.placed, pinTo(d.Node, requests[i]))
		} else if requests[i].RebalanceFrom == "" { // a better balance isn't worth cutting requests
			search.waiting = append(search.waiting, i)
		}
	}
	if len(search.waiting) == 0 {
		return search.decisions
	}
	// The first trial keeps all lingering tasks. If it places every request, no drain has to end in this pass.
	search.retry(keepingLingering(cluster))
	if len(search.waiting) == 0 {
		return search.decisions
	}
	search.retry(withoutLingering(cluster))

	// The requests that fitted from the start are included, because they take room on the same nodes.
	byNode := map[string][]schedule.Request{}
	for _, r := range search.placed {
		byNode[r.Pin] = append(byNode[r.Pin], r)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		p.makeRoom(node, byNode[node], followed)
	}
	return search.decisions
}

// roomSearch is the progress of reclaim.
type roomSearch struct {
	requests  []schedule.Request
	decisions []schedule.Decision // one for each request
	placed    []schedule.Request  // those that have or will have room, each pinned to its node
	waiting   []int               // indexes of those that still lack room
}

// retry places the waiting requests in a cluster with more room, after the ones that are placed already.
func (s *roomSearch) retry(cluster clusterAfterScaleDown) {
	var retried []schedule.Request
	for _, i := range s.waiting {
		r := s.requests[i]
		if s.decisions[i].WhyStopFirst != nil {
			r.Predecessor.ForbidLastResort() // the question is whether both tasks fit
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
		// It waits, with the scheduler's first reason, until that room is really free.
		s.decisions[i] = schedule.Decision{Reason: cmp.Or(s.decisions[i].Reason, s.decisions[i].WhyStopFirst)}
	}
	s.waiting = stillWaiting
}

// pinTo returns a request that only asks whether its task fits one node, even if that is drained or paused.
func pinTo(node string, r schedule.Request) schedule.Request {
	r.TieTo(node, r.PinWhy)
	r.AcceptsInactive = true
	r.RebalanceFrom = ""
	r.FallbackNode = ""
	return r
}

// makeRoom ends the drain of the lingering tasks of a node that don't fit beside the requests for it. It starts from a
// node without any of them, and puts back one after the other if all requests still fit then.
func (p *planner) makeRoom(node string, requests []schedule.Request, followed state.NodeProgress) {
	stays := map[string]bool{}
	// This loadedCluster's TasksOf is empty. The scheduler uses that for the balance, but these requests are pinned.
	cluster := clusterAfterScaleDown{loadedCluster{View: p.view}, func(t *api.Task) bool { return !stays[t.Id] }}
	isRefused := func(d schedule.Decision) bool { return d.Node == "" }
	for _, t := range p.view.TasksOn(node) {
		if !state.IsLingering(t) {
			continue
		}
		stays[t.Id] = true
		if slices.ContainsFunc(schedule.Place(cluster, requests), isRefused) {
			stays[t.Id] = false
			ended := &api.TaskChange{Id: t.Id, Drained: true, Cut: followed.InFlight[t.Id]}
			p.endedDrains = append(p.endedDrains, ended)
		}
	}
}

// clusterAfterScaleDown is a cluster without some of the lingering tasks, and without the other tasks that were scaled
// away and are about to end or to linger.
type clusterAfterScaleDown struct {
	loadedCluster
	leavesOut func(lingering *api.Task) bool
}

// keepingLingering leaves out only the tasks that are about to end or to linger.
func keepingLingering(cluster loadedCluster) clusterAfterScaleDown {
	return clusterAfterScaleDown{cluster, func(*api.Task) bool { return false }}
}

// withoutLingering also leaves out all lingering tasks.
func withoutLingering(cluster loadedCluster) clusterAfterScaleDown {
	return clusterAfterScaleDown{cluster, func(*api.Task) bool { return true }}
}

func (v clusterAfterScaleDown) isGone(t *api.Task) bool {
	if state.IsLingering(t) {
		return v.leavesOut(t)
	}
	if !state.IsScaledAway(t) {
		return false
	}
	// A task in its default drain soon either ends or lingers. If it lingers, a later pass can end its drain. A task
	// whose playbook asks for a longer drain is never cut short, so it keeps its room until it has drained.
	return t.Drained || state.DrainEnd(v.View, t).Sub(t.StopSince.AsTime()) <= spec.DefaultDrain
}

// TasksOn, LiveOf and LiveByNode hide the tasks that are gone from the scheduler.
func (v clusterAfterScaleDown) TasksOn(node string) []*api.Task {
	return slices.DeleteFunc(v.loadedCluster.TasksOn(node), v.isGone)
}

func (v clusterAfterScaleDown) LiveOf(service, node string) (n int) {
	for _, t := range v.TasksOn(node) {
		if t.ServiceId == service && state.IsReplica(t) {
			n++
		}
	}
	return n
}

func (v clusterAfterScaleDown) LiveByNode(service string) map[string]int {
	live := v.loadedCluster.LiveByNode(service)
	for _, t := range v.TasksOf(service) { // a plan skips no slot whose task is stopping
		if v.isGone(t) { // only live replicas are scaled away, so it was counted
			live[t.NodeId]--
		}
	}
	return live
}
