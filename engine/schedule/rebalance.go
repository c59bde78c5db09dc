package schedule

import (
	"cmp"
	"container/heap"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Rebalance returns which tasks of a stack ("": of all) to move to balance the nodes, by the scores
// of Place: first a service's tasks over its spread keys, then over nodes, then all tasks over
// nodes. A task moves only if the difference is more than one task, to a node that Place might have
// chosen. Tasks of jobs and global services never move, nor do those with a local volume, of a
// service that runs near another one (they follow it), whose rollout isn't through, or whose slots
// don't have exactly one serving task each.
// Once the moves are carried out, it returns none.
//
// Moves are sorted by task id; From and To are names. The final node is chosen when a task is
// actually moved. skipped has the services whose tasks could move later but not now, with the reason, by id.
func Rebalance(v state.View, stack string, now time.Time) (moves []*api.Move, skipped map[string]string) {
	r, skipped := newRebalancer(v, now), map[string]string{}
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
	// A service's moves change the load that others see: repeat until none moves.
	for again := true; again; {
		again = false
		for _, m := range services {
			for r.step(m) {
				again = true
			}
		}
	}
	return r.sorted(), skipped
}

type rebalancer struct {
	*placer
	view  state.View
	now   time.Time
	moves map[string]*api.Move
	at    map[string]*candidate // the original nodes of the moved tasks
}

func newRebalancer(v state.View, now time.Time) *rebalancer {
	return &rebalancer{
		placer: newPlacer(v), view: v, now: now, moves: map[string]*api.Move{}, at: map[string]*candidate{},
	}
}

// movable is a service whose tasks may move, with the tasks by their nodes.
type movable struct {
	request Request // for any of them
	on      map[*candidate][]*api.Task
}

// movable returns the tasks of a service that may move, or nil. why is set if they may not for the time being.
func (r *rebalancer) movable(svc *api.Service) (m *movable, why string) {
	v := r.view
	task := v.Version(svc.Id, svc.Version).GetTask()
	if svc.Removed || svc.Spec.GetMode() != api.ModeReplicated || v.Stack(svc.Stack).GetStopped() || r.size < 2 ||
		task == nil || len(v.DataOf(svc.Id, svc.Version)) > 0 || svc.Spec.GetPlacement().GetNear() != "" {
		return nil, ""
	}
	if !v.Settled(svc) {
		return nil, "its newest rollout is in progress, paused or has failed"
	}
	if full := v.Crowded(svc.Id, svc.Version); full != nil && svc.Spec.Update.GetOrder() != api.OrderStopFirst {
		return nil, phrase.Text(full)
	}
	m = &movable{on: map[*candidate][]*api.Task{}}
	slots, some := map[string]bool{}, (*api.Task)(nil)
	for _, t := range v.TasksOf(svc.Id) {
		switch {
		case !state.Live(t):
			continue
		case slots[t.SlotId]:
			return nil, "one of its tasks is being replaced"
		case !state.Serving(t):
			return nil, "not all of its tasks are ready" // the control loop would wait for that
		}
		slots[t.SlotId] = true
		if c := r.node(t.NodeId); c != nil && t.Version == svc.Version && t.Run == 0 {
			m.on[c], some = append(m.on[c], t), t
		}
	}
	if some == nil {
		return nil, ""
	}
	m.request = Request{
		Service: svc, Task: some, Spec: task, Stack: v.Release(svc.Stack, svc.Release).GetSpec(),
		Networked: len(v.AttachedTo(svc.Id, svc.Version)) > 0, External: v.ExternalNetworks(svc.Id, svc.Version),
		Volumes: v.ExternalVolumes(some), Forget: r.now.Add(-FailureMemory),
	}
	return m, ""
}

// step moves tasks of a service while that helps, and reports whether it moved any.
func (r *rebalancer) step(m *movable) bool {
	fit := r.fitting(m.request, nil)
	room := roomFilters(m.request)
	sources := slices.DeleteFunc(slices.Clone(fit), func(c *candidate) bool { return len(m.on[c]) == 0 })
	moved := false
	for len(sources) > 0 {
		from, to := busiest(sources, fit, room)
		if to == nil {
			break
		}
		r.move(m, from, to)
		moved = true
		if len(m.on[from]) == 0 {
			sources = slices.DeleteFunc(sources, func(c *candidate) bool { return c == from })
		}
		if len(m.on[to]) == 1 {
			sources = append(sources, to)
		}
	}
	return moved
}

// busiest returns the node to take a task from, and a better one for it, or nil, nil. Without
// spread keys no other node gains if the busiest doesn't.
func busiest(sources, fit []*candidate, room []filter) (from, to *candidate) {
	busier := func(a, b *candidate) int {
		return cmp.Or(-without(nil, a, b), strings.Compare(a.Id, b.Id))
	}
	from = slices.MinFunc(sources, busier)
	if to = better(from, fit, room); to != nil || len(from.around) == 0 {
		return from, to
	}
	slices.SortFunc(sources, busier)
	for _, from = range sources[1:] {
		if to = better(from, fit, room); to != nil {
			return from, to
		}
	}
	return nil, nil
}

// move moves the last of a service's tasks on a node to another one.
func (r *rebalancer) move(m *movable, from, to *candidate) {
	svc := m.request.Service
	why := gain(svc.Id, svc.Spec.GetPlacement().GetSpread(), from, to)
	last := len(m.on[from]) - 1
	t := m.on[from][last]
	m.on[from] = m.on[from][:last]
	m.on[to] = append(m.on[to], t)
	r.give(from, t, m.request.Spec)
	r.counted(from, -1)
	r.take(to, t.ServiceId, t.Id, m.request.Spec)
	r.counted(to, 1)
	if r.at[t.Id] == nil {
		r.at[t.Id] = from
		r.moves[t.Id] = &api.Move{TaskId: t.Id, From: from.Name, ReasonPhrase: why}
	}
	r.moves[t.Id].To = to.Name
	if r.at[t.Id] == to {
		delete(r.at, t.Id)
		delete(r.moves, t.Id)
	}
}

// give undoes take.
func (p *placer) give(c *candidate, t *api.Task, s *api.TaskSpec) {
	c.total--
	heap.Fix(&p.byLoad, c.rank)
	p.perService[t.ServiceId][c.Id]--
	p.perSlot[t.ServiceId][c.Id]--
	cpus, memory := spec.Reserved(s)
	c.cpus -= cpus
	c.memory -= memory
	gpus, _ := spec.GPUs(s)
	c.gpus -= gpus
	for _, port := range s.GetHostPorts() {
		its := func(o occupant) bool { return o.task == t.Id }
		c.ports[portKey(port)] = slices.DeleteFunc(c.ports[portKey(port)], its)
	}
}

func (r *rebalancer) sorted() []*api.Move {
	return slices.SortedFunc(maps.Values(r.moves), func(a, b *api.Move) int { return cmp.Compare(a.TaskId, b.TaskId) })
}
