package control

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/release"
	"orch/engine/control/rollout"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// entrySize bounds the rows that one log entry changes.
const entrySize = 2000

// Pass is the plan for a set of services.
type Pass struct {
	Changes  []*api.Changes              // to be proposed in this order, until one is refused
	Wake     map[string]time.Time        // by service, when to plan again
	Unplaced []string                    // services with tasks that fit no node
	Follows  []string                    // services that wait for nodes to apply the endpoint table
	Focus    map[string]*reconcile.Focus // for the next pass, by service; may be nil
}

// World is what a pass depends on beside the state.
type World struct {
	rollout.World
	Followed state.Followed
	Focus    map[string]*reconcile.Focus // of earlier passes, by service; it only saves time
}

// Plan plans for the named services (unknown ones are skipped) in the state v at now. It is pure,
// and empty at the fixpoint.
func Plan(v state.View, services []string, world World, now time.Time) Pass {
	p := planner{view: v, now: now, batch: &api.Changes{}}
	p.Wake, p.Focus = map[string]time.Time{}, map[string]*reconcile.Focus{}
	p.releases(services)
	for _, id := range services {
		svc := v.Service(id)
		if p.Focus[id] = nil; svc == nil {
			continue
		}
		if world.Focus[id] == nil {
			p.keepRows(svc)
		}
		if r := v.Rollout(svc.RolloutId); r != nil {
			advance, wake := rollout.Step(v, r, world.World, now)
			p.wake(id, wake)
			if advance != nil {
				p.batch.Rollouts = append(p.batch.Rollouts, advance)
				p.flush(false)
				p.Wake[id] = now // its slots change: plan again after that
				continue
			}
		}
		plan := reconcile.Service(v, svc, world.Followed, now, world.Focus[id])
		p.Focus[id] = plan.Focus
		p.expire(plan.Overdue)
		p.wake(id, plan.Wake)
		if plan.Follows {
			p.Follows = append(p.Follows, id)
		}
		if plan.AwaitsWriter {
			p.homeless(svc)
		}
		p.add(svc, plan)
	}
	p.place(world.Followed)
	p.takeOtherRows()
	p.forgetStacks()
	p.flush(true)
	return p.Pass
}

// releases advances the releases that the services belong to.
func (p *planner) releases(services []string) {
	stack, names := "", []string(nil)
	ask := func() {
		c, wake := release.Plan(p.view, stack, names, p.now)
		if c != nil {
			p.batch.Releases = append(p.batch.Releases, c)
		}
		for name, at := range wake {
			p.wake(spec.ServiceID(stack, name), at)
		}
	}
	for i, id := range services { // sorted, so those of a stack are adjacent
		of, name := spec.SplitServiceID(id)
		if i > 0 && of != stack {
			ask()
			names = names[:0]
		}
		stack, names = of, append(names, name)
	}
	if len(services) > 0 {
		ask()
	}
	var empty []string // a stack without services has a release, too
	for _, r := range p.view.OpenReleases() {
		if !p.view.HasServices(r.Stack) {
			empty = append(empty, r.Stack)
		}
	}
	slices.Sort(empty)
	for _, stack = range slices.Compact(empty) {
		names = nil
		ask()
	}
}

type planner struct {
	Pass
	view  state.View
	now   time.Time
	batch *api.Changes
	size  int
	plans []planned
	live  map[string]*living     // by service, filled when needed
	full  map[string]*api.Phrase // see crowded; by version
	put   map[string]*api.Slot   // see slots

	ledger *place.Ledger          // see volumes
	homes  map[string]*place.Home // by task
	rows   map[string][]string    // keys of those that a placement needs, by task

	declaring *api.Release    // see stackOf
	expired   map[string]bool // see expire; by operation
	restarted map[string]bool // see wasOutToo; by node
}

type planned struct {
	svc  *api.Service
	plan *reconcile.Plan
}

func (p *planner) wake(service string, at time.Time) {
	if at.IsZero() {
		return
	}
	if known, ok := p.Wake[service]; !ok || at.Before(known) {
		p.Wake[service] = at
	}
}

func (p *planner) add(svc *api.Service, plan *reconcile.Plan) {
	p.plans = append(p.plans, planned{svc, plan})
}

// busy is a view that leaves out the tasks of quiet slots, as schedule.Cluster allows.
type busy struct {
	state.View
	tasks map[string][]*api.Task // by service
}

func (b busy) TasksOf(service string) []*api.Task { return b.tasks[service] }

// place chooses nodes for the tasks of all plans, then for those that should leave theirs, and
// merges the plans into entries.
func (p *planner) place(followed state.Followed) {
	n := 0
	for _, pl := range p.plans {
		n += len(pl.plan.Place) + len(pl.plan.Moves)
	}
	requests, owner := make([]schedule.Request, 0, n), make([]int, 0, n)
	cluster := busy{p.view, map[string][]*api.Task{}}
	for i, pl := range p.plans {
		cluster.tasks[pl.svc.Id] = pl.plan.Tasks
		for _, t := range pl.plan.Place {
			r := p.request(pl, t)
			if why := p.awaitsData(r); why != nil {
				p.decide(pl, r, schedule.Decision{Reason: why})
				p.remember(pl, t)
				continue
			}
			if !p.awaitsFormerNode(r) {
				requests, owner = append(requests, r), append(owner, i)
			}
		}
	}
	urgent := len(requests)
	var moves []reconcile.Move
	for i, pl := range p.plans {
		for _, m := range pl.plan.Moves {
			r := p.request(pl, m.Task)
			why := p.awaitsData(r)
			if why == nil && !m.StopFirst {
				why = p.crowded(m.Task) // without an address, Apply would create the successor without a node
			}
			if why != nil {
				p.move(pl, m, schedule.Decision{Reason: why})
				continue
			}
			r.Before, r.Moves, r.Elsewhere = nil, true, m.Elsewhere
			if m.Wish {
				r.Leave = m.From.NodeId
			}
			requests, owner, moves = append(requests, r), append(owner, i), append(moves, m)
		}
	}
	if len(requests) > 0 {
		decisions := schedule.Place(cluster, requests)
		kept := 0
		for i, d := range decisions {
			if i >= urgent || d.Node == "" || !p.startsFormerWait(p.plans[owner[i]], requests[i], d.Node) {
				requests[kept], owner[kept], kept = requests[i], owner[i], kept+1
			}
		}
		if kept < len(requests) { // those that wait take no room
			urgent -= len(requests) - kept
			decisions = schedule.Place(cluster, requests[:kept])
		}
		if p.view.HasLingering() {
			p.reclaim(cluster, requests, decisions, followed)
		}
		for i, d := range decisions {
			if i >= urgent {
				p.move(p.plans[owner[i]], moves[i-urgent], d)
				continue
			}
			p.decide(p.plans[owner[i]], requests[i], d)
		}
	}
	for _, pl := range p.plans {
		p.merge(pl.plan.Changes)
	}
}

// move lets a task leave its node if another one was found for it and its service can spare it now.
func (p *planner) move(pl planned, m reconcile.Move, d schedule.Decision) {
	var reason *api.Phrase
	if d.Node == "" {
		p.homeless(pl.svc)
	}
	switch {
	case d.Node == "" && (!m.Stops || m.Stays != nil):
		reason = cmp.Or(m.Stays, d.Reason)
	case d.Node == "" && m.Together:
	case !m.Free && pl.plan.Spare == 0:
		reason = phrase.LeavesLater
	case !m.Free:
		pl.plan.Spare--
	}
	c := pl.plan.Changes
	switch {
	case reason != nil && m.Wish: // a wish that has to wait needs no explanation
	case reason != nil && m.Explained: // two reasons would replace each other for ever
	case reason != nil:
		if reason = phrase.Because(m.Why, reason); !phrase.Same(phrase.ReasonOf(m.From.Wait), reason) {
			c.Change = append(c.Change, &api.TaskChange{Id: m.From.Id, Wait: p.wait(m.From, reason)})
		}
	case m.StopFirst: // its room is free only then, and the next task is placed after that
		c.Change = append(c.Change, &api.TaskChange{
			Id: m.From.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: m.Why, ClearWait: true,
		})
	default:
		if p.decide(pl, schedule.Request{Task: m.Task}, d); m.Task.NodeId == d.Node { // or the next pass decides again
			c.Create = append(c.Create, m.Task)
		}
	}
}

// homeless marks a service whose tasks are to be placed again when there is more room.
func (p *planner) homeless(svc *api.Service) {
	if n := len(p.Unplaced); n == 0 || p.Unplaced[n-1] != svc.Id {
		p.Unplaced = append(p.Unplaced, svc.Id)
	}
}

// wait returns a wait of t, which keeps the start of the one that it replaces.
func (p *planner) wait(t *api.Task, reason *api.Phrase) *api.Wait {
	w := &api.Wait{ReasonPhrase: reason, Since: timestamppb.New(p.now)}
	if t.Wait != nil {
		w.Since = t.Wait.Since
	}
	return w
}

// merge adds c to the entries. Slots come before their tasks, and the rows of volumes with the first task that needs
// them; related changes may be spread over several entries, since each is safe without those that follow.
func (p *planner) merge(c *api.Changes) {
	for _, s := range c.PutSlots {
		p.batch.PutSlots = append(p.batch.PutSlots, s)
		p.grow()
	}
	for _, t := range c.Create {
		p.batch.Create = append(p.batch.Create, t)
		p.takeRows(t.Id)
		p.grow()
	}
	for _, ch := range c.Change {
		p.batch.Change = append(p.batch.Change, ch)
		p.takeRows(ch.Id)
		p.grow()
	}
	for _, id := range c.DeleteTasks {
		p.batch.DeleteTasks = append(p.batch.DeleteTasks, id)
		p.grow()
	}
	p.batch.DeleteSlots = append(p.batch.DeleteSlots, c.DeleteSlots...)
	p.batch.DeleteServices = append(p.batch.DeleteServices, c.DeleteServices...)
	p.batch.Services = append(p.batch.Services, c.Services...)
	p.size += len(c.DeleteSlots) + len(c.DeleteServices) + len(c.Services)
	p.flush(false)
}

func (p *planner) grow() {
	p.size++
	p.flush(false)
}

func (p *planner) flush(all bool) {
	others := len(p.batch.Rollouts) + len(p.batch.DeleteStacks) + len(p.batch.Releases)
	if p.size >= entrySize || all && p.size+others > 0 {
		p.Changes = append(p.Changes, p.batch)
		p.batch, p.size = &api.Changes{}, 0
	}
}

// forgetStacks deletes removed stacks whose last services are deleted in this pass.
func (p *planner) forgetStacks() {
	going := map[string]bool{}
	for _, pl := range p.plans {
		for _, id := range pl.plan.Changes.DeleteServices {
			going[id] = true
		}
	}
	for _, st := range p.view.RemovedStacks() {
		stays := func(s *api.Service) bool { return !going[s.Id] }
		if !slices.ContainsFunc(p.view.ServicesOf(st.Name), stays) {
			p.batch.DeleteStacks = append(p.batch.DeleteStacks, st.Name)
		}
	}
}
