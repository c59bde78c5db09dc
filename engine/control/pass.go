package control

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/release"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Pass is the plan for a set of services.
type Pass struct {
	Changes    []*api.Changes              // to be proposed in this order, until one is refused
	Wake       map[string]time.Time        // by service, when to plan again
	AwaitRoom  []string                    // services with tasks that fit no node
	AwaitNodes []string                    // services that wait for nodes to apply the endpoint table
	Crowded    []string                    // services whose replicas are all on one node
	Focus      map[string]*reconcile.Focus // for the next pass, by service; may be nil
}

// World is what a pass depends on beside the state.
type World struct {
	rollout.World
	Followed state.NodeProgress
	Focus    map[string]*reconcile.Focus // of earlier passes, by service; it only saves time
}

// Plan plans for the named services (unknown ones are skipped) in the state v at now. It is pure,
// and empty at the fixpoint.
func Plan(v state.View, services []string, world World, now time.Time) Pass {
	p := planner{view: v, now: now, neededRows: map[string][]string{}}
	p.Wake = map[string]time.Time{}
	p.Focus = map[string]*reconcile.Focus{}
	// All steps read the same view, so what a release decides here only affects its services in the next pass.
	p.planReleases(services)
	for _, id := range services {
		p.Focus[id] = nil // its old focus is dropped, even if it gets no new one
		if svc := v.Service(id); svc != nil {
			p.planService(svc, world)
		}
	}
	p.place(world.Followed)
	p.Changes = p.entries()
	return p.Pass
}

// planner is the working set of one pass.
type planner struct {
	Pass
	view state.View
	now  time.Time

	// What the pass has decided, before it is packed into entries.
	expirations []*api.Changes    // each fails an operation on volumes
	yielded     []*api.TaskChange // of spare and lingering tasks whose room is needed; their services may have no plan
	releases    []*api.ReleaseChange
	advances    []*api.RolloutAdvance
	plans       []servicePlan
	ledger      *place.Ledger       // the changes of volumes; the method volumes creates it on first use
	neededRows  map[string][]string // keys of the volumes' rows that must be stored with a task, by task id

	// Caches, each of which belongs to the method that its comment names.
	live      map[string]*liveTasks  // liveTasksOf, by service id
	noAddress map[string]*api.Phrase // whyNoAddress, by version id
	written   map[string]*api.Slot   // writtenSlots
	declaring *api.Release           // stackOf
	apart     keptApart              // of the last request with a new volume
	expired   map[string]bool        // expireOperations, by operation id
	restarted map[string]bool        // hasJustReturned, by node id
}

// servicePlan is a service with its plan, to which the pass adds the scheduler's decisions.
type servicePlan struct {
	svc  *api.Service
	plan *reconcile.Plan
}

func (pl servicePlan) change(c *api.TaskChange) {
	pl.plan.Changes.Change = append(pl.plan.Changes.Change, c)
}

// planService advances a service's rollout if that can proceed, and otherwise reconciles the service.
func (p *planner) planService(svc *api.Service, world World) {
	focus := world.Focus[svc.Id]
	if focus == nil { // Dirty drops the focus when a release changes the service
		p.refreshRows(svc)
	}
	if r := p.view.Rollout(svc.RolloutId); r != nil {
		advance, wake := rollout.Step(p.view, r, world.World, p.now)
		p.wake(svc.Id, wake)
		if advance != nil {
			p.advances = append(p.advances, advance)
			p.Wake[svc.Id] = p.now // the step may change its slots, so it is reconciled in a later pass
			return
		}
	}
	plan := reconcile.Service(p.view, svc, world.Followed, p.now, focus)
	p.Focus[svc.Id] = plan.Focus
	p.expireOperations(plan.Overdue)
	p.wake(svc.Id, plan.Wake)
	if plan.AwaitsNodes {
		p.AwaitNodes = append(p.AwaitNodes, svc.Id)
	}
	if plan.AwaitsWriter { // like a task without room, it waits for the end of a task of any service
		p.replanOnRoom(svc)
	}
	pl := servicePlan{svc, plan}
	p.spreadIfCrowded(pl)
	p.plans = append(p.plans, pl)
}

// planReleases advances the releases that the services belong to.
func (p *planner) planReleases(services []string) {
	var stacks []string
	names := map[string][]string{} // of the services, by stack
	for _, id := range services {
		stack, name := spec.SplitServiceID(id)
		if names[stack] == nil {
			stacks = append(stacks, stack)
		}
		names[stack] = append(names[stack], name)
	}
	for _, stack := range stacks {
		p.planRelease(stack, names[stack])
	}
	for _, stack := range p.emptyStacksWithReleases() {
		p.planRelease(stack, nil)
	}
}

func (p *planner) planRelease(stack string, services []string) {
	change, wakes := release.Plan(p.view, stack, services, p.now)
	if change != nil {
		p.releases = append(p.releases, change)
	}
	for name, at := range wakes {
		p.wake(spec.ServiceID(stack, name), at)
	}
}

// emptyStacksWithReleases returns the stacks that have a release in progress, but no services. A pass finds releases
// through the services that are due, so it would never end these.
func (p *planner) emptyStacksWithReleases() (stacks []string) {
	for _, r := range p.view.OpenReleases() {
		if !p.view.HasServices(r.Stack) {
			stacks = append(stacks, r.Stack)
		}
	}
	slices.Sort(stacks)
	return slices.Compact(stacks)
}

// wake makes sure that a service is planned for again by a time, unless that is zero.
func (p *planner) wake(service string, at time.Time) {
	if at.IsZero() {
		return
	}
	if known, ok := p.Wake[service]; !ok || at.Before(known) {
		p.Wake[service] = at
	}
}

// replanOnRoom marks a service whose tasks are to be placed again when there is more room.
func (p *planner) replanOnRoom(svc *api.Service) {
	// The tasks of a service mostly come in a row, and the remaining duplicates do no harm.
	if n := len(p.AwaitRoom); n == 0 || p.AwaitRoom[n-1] != svc.Id {
		p.AwaitRoom = append(p.AwaitRoom, svc.Id)
	}
}

// emptiedStacks returns the removed stacks whose last services are deleted in this pass.
func (p *planner) emptiedStacks() (names []string) {
	isDeleted := map[string]bool{}
	for _, pl := range p.plans {
		for _, id := range pl.plan.Changes.DeleteServices {
			isDeleted[id] = true
		}
	}
	for _, st := range p.view.RemovedStacks() {
		stays := func(s *api.Service) bool { return !isDeleted[s.Id] }
		if !slices.ContainsFunc(p.view.ServicesOf(st.Name), stays) {
			names = append(names, st.Name)
		}
	}
	return names
}
