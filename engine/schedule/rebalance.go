package schedule

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Rebalance returns which tasks of a stack ("": of all) to move to balance the nodes, by the scores
// of Place: first a service's tasks over its spread keys, then over nodes, then all tasks over
// nodes. A task moves only if the difference is more than one task, to a node that Place might have
// chosen. Tasks of jobs and global services never move, nor do those with a local volume, of a
// service that runs near another one (they follow it), whose rollout isn't through, or whose slots
// don't have exactly one serving task each. Neither do tasks that stop first, if min_available can spare none.
// Once the moves are carried out, it returns none.
//
// Moves are sorted by task id; From and To are names. The final node is chosen when a task is
// actually moved. skipped has the services whose tasks could move later but not now, with the reason, by id.
func Rebalance(v state.View, stack string, now time.Time) (moves []*api.Move, skipped map[string]string) {
	r := newRebalancer(v, now)
	skipped = map[string]string{}
	var services []*movable
	for _, svc := range v.Services() {
		if stack == "" || svc.Stack == stack {
			m, why := r.movable(svc)
			if m != nil {
				services = append(services, m)
			}
			if why != "" {
				skipped[svc.Id] = why
			}
		}
	}
	// A service's moves change the load that others see, so repeat until none moves. Only strict gains count.
	for again := true; again; {
		again = false
		for _, m := range services {
			for r.balance(m) {
				again = true
			}
		}
	}
	return r.sorted(), skipped
}

type rebalancer struct {
	*placer
	view   state.View
	now    time.Time
	moves  map[string]*api.Move
	origin map[string]*candidate // the original nodes of the moved tasks
}

func newRebalancer(v state.View, now time.Time) *rebalancer {
	return &rebalancer{
		placer: newPlacer(v), view: v, now: now, moves: map[string]*api.Move{}, origin: map[string]*candidate{},
	}
}

// movable is a service whose tasks may move, with the tasks by their nodes.
type movable struct {
	request Request // for any of them
	tasksOn map[*candidate][]*api.Task
}

// movable returns the tasks of a service that may move, or nil. why is set if they may not for the time being.
func (r *rebalancer) movable(svc *api.Service) (m *movable, why string) {
	v := r.view
	if v.Version(svc.Id, svc.Version).GetTask() == nil || !r.isEverMovable(svc) {
		return nil, ""
	}
	if !v.Settled(svc) {
		return nil, "its newest rollout is in progress, paused or has failed"
	}
	// A move that starts the new task first needs a free address for it.
	if full := v.WhyNoAddress(svc.Id, svc.Version); full != nil && svc.Spec.Update.GetOrder() != api.OrderStopFirst {
		return nil, phrase.Text(full)
	}
	m = &movable{tasksOn: map[*candidate][]*api.Task{}}
	hasTask := map[string]bool{} // by slot id
	var example *api.Task        // stands for all movable tasks in the request
	for _, t := range v.TasksOf(svc.Id) {
		switch {
		case !state.Live(t):
			continue
		case hasTask[t.SlotId]:
			return nil, "one of its tasks is being replaced"
		case !state.Serving(t):
			return nil, "not all of its tasks are ready" // the control loop would wait for that
		}
		hasTask[t.SlotId] = true
		// A service that was a job may still have a task of a run. Its version can match, as the mode isn't part of it.
		if c := r.node(t.NodeId); c != nil && t.Version == svc.Version && t.Run == 0 {
			m.tasksOn[c] = append(m.tasksOn[c], t)
			example = t
		}
	}
	if example == nil {
		return nil, ""
	}
	stopsFirst := svc.Spec.AtMostOne || svc.Spec.Update.GetOrder() == api.OrderStopFirst
	if serving := len(hasTask); stopsFirst && v.MinAvailable(svc, serving) >= serving {
		return nil, "its tasks have to stop before they move, which min_available doesn't allow"
	}
	m.request = NewRequest(v, v.Release(svc.Stack, svc.Release).GetSpec(), svc, example, r.now)
	return m, ""
}

// isEverMovable reports whether a service is one whose tasks Rebalance moves at all.
func (r *rebalancer) isEverMovable(svc *api.Service) bool {
	if r.size < 2 || svc.Spec.GetMode() != api.ModeReplicated {
		return false
	}
	if svc.Removed || r.view.Stack(svc.Stack).GetStopped() {
		return false
	}
	hasData := len(r.view.DataOf(svc.Id, svc.Version)) > 0
	followsAnchor := svc.Spec.GetPlacement().GetNear() != ""
	return !hasData && !followsAnchor
}

// balance moves tasks of a service while that helps, and reports whether it moved any.
func (r *rebalancer) balance(m *movable) bool {
	fit := r.fitting(m.request, nil) // also prepares the nodes' counts for this service
	room := roomFilters(m.request)
	var sources []*candidate // the fitting nodes that have a task to give away; other nodes keep theirs
	for _, c := range fit {
		if len(m.tasksOn[c]) > 0 {
			sources = append(sources, c)
		}
	}
	moved := false
	for len(sources) > 0 {
		from, to := nextMove(sources, fit, room)
		if to == nil {
			break
		}
		r.move(m, from, to)
		moved = true
		if len(m.tasksOn[from]) == 0 {
			sources = slices.DeleteFunc(sources, func(c *candidate) bool { return c == from })
		}
		if len(m.tasksOn[to]) == 1 { // it had none, so it isn't a source yet
			sources = append(sources, to)
		}
	}
	return moved
}

// nextMove returns the node to take a task from, and a better node for that task. to is nil if no move helps. The
// busiest node is tried first. Without spread keys, no other node can gain from a move if that one can't. With them, a
// node in a less busy zone may still have more tasks than its neighbor, so the others are tried too.
func nextMove(sources, fit []*candidate, room []filter) (from, to *candidate) {
	busiestFirst := func(a, b *candidate) int {
		return cmp.Or(compareLoad(nil, b, a), strings.Compare(a.Id, b.Id))
	}
	from = slices.MinFunc(sources, busiestFirst)
	to = betterNode(from, fit, room)
	if to != nil || len(from.domainSlots) == 0 { // domainSlots has one count for each spread key
		return from, to
	}
	slices.SortFunc(sources, busiestFirst)
	for _, from = range sources[1:] { // the first was tried above
		to = betterNode(from, fit, room)
		if to != nil {
			return from, to
		}
	}
	return nil, nil
}

// move moves the last of a service's tasks on a node to another one.
func (r *rebalancer) move(m *movable, from, to *candidate) {
	svc := m.request.Service
	why := whyBetter(svc.Id, svc.Spec.GetPlacement().GetSpread(), from, to)
	last := len(m.tasksOn[from]) - 1
	t := m.tasksOn[from][last]
	m.tasksOn[from] = m.tasksOn[from][:last]
	m.tasksOn[to] = append(m.tasksOn[to], t)
	r.removeTask(from, t, m.request.Spec)
	r.addTask(to, t.ServiceId, t.Id, m.request.Spec)
	// A task may move several times here. The result has one move for it, or none if it ends up where it started.
	if r.origin[t.Id] == nil {
		r.origin[t.Id] = from
		r.moves[t.Id] = &api.Move{TaskId: t.Id, From: from.Name, ReasonPhrase: why}
	}
	r.moves[t.Id].To = to.Name
	if r.origin[t.Id] == to {
		delete(r.origin, t.Id)
		delete(r.moves, t.Id)
	}
}

func (r *rebalancer) sorted() []*api.Move {
	return slices.SortedFunc(maps.Values(r.moves), func(a, b *api.Move) int { return cmp.Compare(a.TaskId, b.TaskId) })
}
