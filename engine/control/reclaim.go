package control

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
)

// reclaim gives the room of tasks that were scaled away to the requests that lack room, and ends the drain of only the
// lingering tasks that are in their way. A request that would have stopped its predecessor first waits for that room.
func (p *planner) reclaim(
	cluster busy, requests []schedule.Request, decisions []schedule.Decision, followed state.Followed,
) {
	var placed []schedule.Request
	var waiting []int
	for i, d := range decisions {
		if d.Node != "" && d.Reason == nil {
			placed = append(placed, pinTo(d.Node, requests[i]))
		} else if requests[i].Leave == "" { // a better balance isn't worth cutting requests
			waiting = append(waiting, i)
		}
	}
	// The first round only uses the room that becomes free by itself.
	for _, cuts := range []bool{false, true} {
		if len(waiting) == 0 {
			return
		}
		trial, first := slices.Clip(placed), len(placed)
		for _, i := range waiting {
			r := requests[i]
			if decisions[i].Node != "" {
				r.Before = nil
			}
			trial = append(trial, r)
		}
		var rest []int
		for k, d := range schedule.Place(vacated{cluster, func(*api.Task) bool { return cuts }}, trial)[first:] {
			if d.Node == "" {
				rest = append(rest, waiting[k])
				continue
			}
			placed, decisions[waiting[k]].Node = append(placed, pinTo(d.Node, trial[first+k])), ""
		}
		waiting = rest
	}
	byNode := map[string][]schedule.Request{}
	for _, r := range placed {
		byNode[r.Pin] = append(byNode[r.Pin], r)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		p.makeRoom(node, byNode[node], followed)
	}
}

func pinTo(node string, r schedule.Request) schedule.Request {
	r.Pin, r.Loose, r.Tolerant, r.Leave, r.Fallback = node, false, true, "", ""
	return r
}

// makeRoom ends the drain of the lingering tasks of a node that don't fit beside the requests for it.
func (p *planner) makeRoom(node string, requests []schedule.Request, followed state.Followed) {
	stays := map[string]bool{}
	cluster := vacated{busy{View: p.view}, func(t *api.Task) bool { return !stays[t.Id] }}
	isRefused := func(d schedule.Decision) bool { return d.Node == "" }
	for _, t := range p.view.TasksOn(node) {
		stays[t.Id] = true
		if state.IsLingering(t) && slices.ContainsFunc(schedule.Place(cluster, requests), isRefused) {
			stays[t.Id] = false
			p.merge(&api.Changes{Change: []*api.TaskChange{{Id: t.Id, Drained: true, Cut: followed.InFlight[t.Id]}}})
		}
	}
}

// vacated is a cluster without some of the lingering tasks, and without the other tasks that were scaled away and are
// about to end or to linger.
type vacated struct {
	busy
	ends func(lingering *api.Task) bool
}

func (v vacated) isGone(t *api.Task) bool {
	if state.IsLingering(t) {
		return v.ends(t)
	}
	return state.IsScaledAway(t) &&
		(t.Drained || state.DrainEnd(v.View, t).Sub(t.StopSince.AsTime()) <= spec.DefaultDrain)
}

func (v vacated) TasksOn(node string) []*api.Task {
	return slices.DeleteFunc(v.busy.TasksOn(node), v.isGone)
}

func (v vacated) LiveOf(service, node string) (n int) {
	for _, t := range v.TasksOn(node) {
		if t.ServiceId == service && state.IsReplica(t) {
			n++
		}
	}
	return n
}

func (v vacated) LiveByNode(service string) map[string]int {
	live := v.busy.LiveByNode(service)
	for _, t := range v.TasksOf(service) {
		if v.isGone(t) {
			live[t.NodeId]--
		}
	}
	return live
}
