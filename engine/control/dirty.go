package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// Dirty is the set of services to plan for, and when. A simulation uses it as the leader's loop does.
type Dirty struct {
	services map[string]bool
	wake     map[string]time.Time
	unplaced map[string]bool
	follows  map[string]bool
	followed state.Followed // when those were last marked
	focus    map[string]*reconcile.Focus
}

// NewDirty returns a set in which these services are due.
func NewDirty(due []*api.Service) *Dirty {
	d := &Dirty{
		services: map[string]bool{}, wake: map[string]time.Time{}, unplaced: map[string]bool{},
		follows: map[string]bool{}, focus: map[string]*reconcile.Focus{},
	}
	for _, s := range due {
		d.services[s.Id] = true
	}
	return d
}

// idle is how long the loop sleeps at most, and a millisecond more for each task. It then plans for all services, in
// case a change was missed.
const idle = 30 * time.Second

func (d *Dirty) everything(v state.View) {
	d.focus = map[string]*reconcile.Focus{}
	for _, s := range v.Services() {
		d.services[s.Id] = true
	}
}

// again marks the services of a pass that wasn't carried out.
func (d *Dirty) again(services []string) {
	for _, id := range services {
		d.services[id] = true
		delete(d.focus, id)
	}
}

// Take removes the services that are due, and returns their sorted ids.
func (d *Dirty) Take(now time.Time) []string {
	for id, at := range d.wake {
		if !now.Before(at) {
			d.services[id] = true
			delete(d.wake, id)
		}
	}
	ids := slices.Sorted(maps.Keys(d.services))
	d.services = map[string]bool{} // a cleared map takes as long to range over as when it was full
	for _, id := range ids {
		delete(d.wake, id)
		delete(d.unplaced, id)
		delete(d.follows, id)
	}
	return ids
}

// Note records when the services of a pass are due again.
func (d *Dirty) Note(p Pass) {
	maps.Copy(d.wake, p.Wake)
	for id, f := range p.Focus {
		if d.focus[id] = f; f == nil {
			delete(d.focus, id)
		}
	}
	for _, id := range p.Unplaced {
		d.unplaced[id] = true
	}
	for _, id := range p.Follows {
		d.follows[id] = true
	}
}

// follow marks the services that wait for nodes to apply the endpoint table, if the nodes have made progress.
func (d *Dirty) follow(f state.Followed) {
	if f.Applied == d.followed.Applied && f.Reports == d.followed.Reports &&
		maps.Equal(f.InFlight, d.followed.InFlight) {
		return
	}
	d.followed = f
	for id := range d.follows {
		d.services[id] = true
	}
}

// next returns when the loop has to plan again, even if nothing changes.
func (d *Dirty) next(v state.View, now time.Time) time.Time {
	_, tasks := v.Size()
	return span.Earlier(now.Add(idle+time.Duration(tasks)*time.Millisecond), d.Next())
}

// Next returns when the next service is due even if nothing changes, or the zero time.
func (d *Dirty) Next() (at time.Time) {
	for _, t := range d.wake {
		at = span.Earlier(at, t)
	}
	return at
}

// Changed marks the services that deltas concern: their own, those that depend on them, and, if
// nodes or free room changed, those with unplaced tasks.
func (d *Dirty) Changed(v state.View, changes []state.Change) {
	touched := map[string]bool{} // services whose neighbours are marked, too
	var nodes []string           // names of those that have changed
	room := false
	for _, c := range changes {
		for _, delta := range c.Deltas {
			d.volumeSnapshots(v, delta)
			switch r := cmp.Or(delta.After, delta.Before).(type) {
			case *api.Task:
				d.services[r.ServiceId] = true
				touched[r.ServiceId] = true
				d.focus[r.ServiceId].Touch(r.SlotId)
				d.waitsForOthers(v, r)
				room = room || delta.After == nil || !state.Live(r) || state.IsScaledAway(r)
			case *api.Slot:
				d.services[r.ServiceId] = true
				touched[r.ServiceId] = true
				was, _ := delta.Before.(*api.Slot)
				if d.focus[r.ServiceId].Touch(r.Id); delta.After == nil || reconcile.Regroups(was, r) {
					delete(d.focus, r.ServiceId)
				}
				// Others may want its data.
				room = room || delta.After == nil || was.GetNodeId() != r.NodeId || was.GetVersion() != r.Version
			case *api.Volume:
				d.operation(v, delta.Before, r)
				room = true // tasks may wait for it
			case *api.Cluster:
				if was, _ := delta.Before.(*api.Cluster); was.GetVolumesRecorded() != r.VolumesRecorded {
					d.everything(v)
				}
			case *api.Rollout:
				d.services[r.ServiceId] = true
			case *api.Service:
				d.services[r.Id] = true
				touched[r.Id] = true
				was, _ := delta.Before.(*api.Service)
				room = room || len(was.GetAddresses()) > 0 && delta.After == nil // it frees addresses
				if was.GetRelease() != r.Release || was.GetVersion() != r.Version || was.GetRemoved() != r.Removed {
					delete(d.focus, r.Id) // see planner.keepRows
					room = room || len(r.Spec.GetTask().GetMounts())+len(was.GetSpec().GetTask().GetMounts()) > 0
				}
				if was != nil && was.Run != r.Run {
					d.waiting(v)
				}
			case *api.Release:
				d.release(delta.Before, r)
			case *api.Stack:
				for _, s := range v.ServicesOf(r.Name) {
					d.services[s.Id] = true
					touched[s.Id] = true
				}
			case *api.Node:
				if nodes, room = append(nodes, r.Name), true; delta.Before != nil {
					nodes = append(nodes, delta.Before.(*api.Node).Name)
				}
				for _, t := range v.TasksOn(r.Id) {
					d.services[t.ServiceId], touched[t.ServiceId] = true, true
					d.focus[t.ServiceId].Touch(t.SlotId)
				}
			}
		}
	}
	if nodes != nil {
		d.anyNode(v, slices.Compact(nodes), touched)
	}
	d.neighbours(v, touched)
	if room {
		for id := range d.unplaced {
			d.services[id] = true
		}
	}
}

// release marks the services whose steps in a release have changed, or all of its services when it
// has ended or is rolled back.
func (d *Dirty) release(before any, r *api.Release) {
	was, _ := before.(*api.Release)
	all := was != nil && (was.Phase != r.Phase || was.Outcome != r.Outcome)
	for i, s := range r.Steps {
		if !all && i < len(was.GetSteps()) && was.Steps[i] == s {
			continue // as most
		}
		if all || state.Step(was, s.Service).GetState() != s.State {
			d.services[spec.ServiceID(r.Stack, s.Service)] = true
		}
	}
}

// waiting marks the services with rollouts, which may wait for a job or a node.
func (d *Dirty) waiting(v state.View) {
	for _, r := range v.OpenRollouts() {
		d.services[r.ServiceId] = true
	}
}

// neighbours marks the services that depend on the changed ones or run near them, and, as services stop in reverse
// order, those that the changed ones depend on.
func (d *Dirty) neighbours(v state.View, changed map[string]bool) {
	for id := range changed {
		for _, on := range state.Needs(v.Service(id)) {
			d.services[on] = true
		}
		d.dependents(v, id, map[string]bool{})
	}
}

// dependents marks the services that need one, also through jobs, as those may wait until it has woken.
func (d *Dirty) dependents(v state.View, id string, seen map[string]bool) {
	for _, svc := range v.Needing(id) {
		if d.services[svc.Id] = true; svc.Spec.Mode == api.ModeJob && !seen[svc.Id] {
			seen[svc.Id] = true
			d.dependents(v, svc.Id, seen)
		}
	}
}

// anyNode marks the services that depend on nodes without their tasks: global ones, and those that are being judged,
// for which it matters where ports are open and whether another host is left to try.
func (d *Dirty) anyNode(v state.View, names []string, touched map[string]bool) {
	for _, svc := range v.GlobalServices() {
		d.services[svc.Id], touched[svc.Id] = true, true
		for _, name := range names {
			d.focus[svc.Id].Touch(state.SlotID(svc.Id, name))
		}
	}
	d.waiting(v)
	for _, r := range v.OpenReleases() {
		for _, step := range r.Steps {
			if step.State == api.StepBegun {
				d.services[spec.ServiceID(r.Stack, step.Service)] = true
			}
		}
	}
}
