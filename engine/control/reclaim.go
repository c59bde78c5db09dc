package control

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A task that was scaled away first drains, and then may linger for long to finish its requests. Its room counts as
// free meanwhile: if a new task needs that room, the lingering task is ended, and a later pass places the new task.
//
// For example, web.3 and web.4 linger on node a, and db.1 fits nowhere. A trial placement shows that db.1 would fit on
// a without them. makeRoom then finds that web.3 can stay, and only ends web.4.
//
// A spare task (state.IsSpare) yields in the same way, except that it is told to stop, and drains first.

// reclaim ends the lingering tasks that are in the way of requests without room. It gives no task a node. The decisions
// that it returns only differ for a task that would have stopped its predecessor for lack of room: if there will be
// room for both, it waits instead.
func (p *planner) reclaim(
	cluster loadedCluster, requests []schedule.Request, decisions []schedule.Decision, followed state.NodeProgress,
) []schedule.Decision {
	search := newRoomSearch(requests, decisions)
	search.retry(keepingLingering(cluster))
	if len(search.waiting) == 0 {
		return search.decisions // no request needs the room of a lingering task
	}
	search.retry(withoutLingering(cluster))

	// The requests that fitted from the start are included, because they take room on the same nodes.
	byNode := map[string][]schedule.Request{}
	for _, r := range search.fitting {
		byNode[r.Pin] = append(byNode[r.Pin], r)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		p.makeRoom(node, byNode[node], followed)
	}
	return search.decisions
}

// roomSearch is the progress of reclaim.
type roomSearch struct {
	decisions []schedule.Decision // one for each request of the pass
	fitting   []schedule.Request  // have or will have room, and are pinned to that node
	waiting   []waitingRequest
}

// waitingRequest is a request for which no room has been found yet.
type waitingRequest struct {
	request   schedule.Request
	index     int // in roomSearch.decisions
	whyNoRoom *api.Phrase
}

func newRoomSearch(requests []schedule.Request, decisions []schedule.Decision) *roomSearch {
	s := &roomSearch{decisions: slices.Clone(decisions)}
	for i, d := range decisions {
		r := requests[i]
		stopsPredecessor := d.WhyStopFirst != nil
		switch {
		case d.Node != "" && !stopsPredecessor:
			s.fitting = append(s.fitting, pinTo(d.Node, r))
		case r.RebalanceFrom != "":
			continue // a better balance isn't worth cutting connections
		case stopsPredecessor:
			r.Predecessor.ForbidLastResort() // the trials look for room for both tasks
			s.waiting = append(s.waiting, waitingRequest{r, i, d.WhyStopFirst})
		default:
			s.waiting = append(s.waiting, waitingRequest{r, i, d.Reason})
		}
	}
	return s
}

// retry tests which of the waiting requests would fit beside the fitting ones in a cluster with more room.
func (s *roomSearch) retry(cluster clusterAfterScaleDown) {
	if len(s.waiting) == 0 {
		return
	}
	trial := slices.Clone(s.fitting)
	for _, w := range s.waiting {
		trial = append(trial, w.request)
	}
	results := schedule.Place(cluster, trial)[len(s.fitting):]
	var stillWaiting []waitingRequest
	for i, w := range s.waiting {
		if node := results[i].Node; node != "" {
			s.fitting = append(s.fitting, pinTo(node, w.request))
			s.decisions[w.index] = schedule.Decision{Reason: w.whyNoRoom} // the room isn't free yet
		} else {
			stillWaiting = append(stillWaiting, w)
		}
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
// node without any of them, and puts back one after the other if all requests still fit then. followed has the
// number of connections that this cuts, which is recorded with the task.
func (p *planner) makeRoom(node string, requests []schedule.Request, followed state.NodeProgress) {
	stays := map[string]bool{}
	cluster := clusterAfterScaleDown{
		loadedCluster: loadedCluster{View: p.view}, // pinned requests need no loaded tasks to compute a balance
		keeps:         func(t *api.Task) bool { return stays[t.Id] },
	}
	isRefused := func(d schedule.Decision) bool { return d.Node == "" }
	for _, t := range p.view.TasksOn(node) {
		if !yieldsRoom(t) {
			continue
		}
		stays[t.Id] = true
		if slices.ContainsFunc(schedule.Place(cluster, requests), isRefused) {
			stays[t.Id] = false
			p.yielded = append(p.yielded, yield(t, followed))
		}
	}
}

func yieldsRoom(t *api.Task) bool { return state.IsLingering(t) || state.IsSpare(t) }

// yield returns the change by which a spare or lingering task gives up its room.
func yield(t *api.Task, followed state.NodeProgress) *api.TaskChange {
	if state.IsSpare(t) {
		return &api.TaskChange{
			Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: phrase.SlotUnwanted,
			ClearWait: true,
		}
	}
	return &api.TaskChange{Id: t.Id, Drained: true, Cut: followed.InFlight[t.Id]}
}
