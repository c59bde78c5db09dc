package control

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/wake"
)

// Store is the replicated state, as far as the loop needs it.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
	Barrier(context.Context) error
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	Take() (changes []state.Change, all bool)
	Stop()
}

// Follower knows how far the nodes have applied the endpoint table.
type Follower interface {
	Followed() state.Followed
	// News has a value when Followed has changed.
	News() <-chan struct{}
}

// Loop is the control loop of the leader.
type Loop struct {
	Store    Store
	Watch    func() Watcher
	Strategy rollout.Strategy
	Asker    Asker // nil: there are no probes
	Follower Follower
	Logger   *slog.Logger
	// Ready is called once the loop has seen everything that was committed before it began to lead.
	Ready func()
	// Planned, if set, is called after each pass with the number of its services.
	Planned func(services int, took time.Duration)
}

// Run leads until ctx ends. It returns early only if this engine can't write to the log any more,
// and has to give up leadership.
func (l *Loop) Run(ctx context.Context) error {
	if err := l.Store.Barrier(ctx); err != nil {
		return err
	}
	w := l.Watch()
	defer w.Stop()
	if l.Ready != nil {
		l.Ready()
	}
	ctx, stop := context.WithCancel(ctx)
	asked := newAsked(ctx, l.Strategy, l.Asker)
	defer asked.under.Wait()
	defer stop()
	d := dirty{services: map[string]bool{}, wake: map[string]time.Time{}}
	d.everything(l.Store.View())
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		due := d.take(now)
		pass := Plan(l.Store.View(), due, World{asked.world(), l.Follower.Followed()}, now)
		if l.Planned != nil {
			l.Planned(len(due), time.Since(now))
		}
		d.note(pass)
		for _, changes := range pass.Changes {
			_, err := l.Store.Propose(ctx, &api.Command{
				Time: timestamppb.New(now),
				Kind: &api.Command_Changes{Changes: changes},
			})
			var refusal *state.Refusal
			switch {
			case errors.As(err, &refusal):
				l.Logger.Error("a change of the control loop was refused", "error", err)
			case err != nil:
				return err
			}
		}
		// The loop's own changes are handled at once; others are collected for as
		// long as the pass took, so that a large cluster is handled in a few large
		// passes.
		pause := min(time.Since(now), time.Second)
		if len(pass.Changes) == 0 {
			timer.Reset(d.sleep(l.Store.View(), time.Now()))
			var followed <-chan struct{}
			if len(d.follows) > 0 {
				followed = l.Follower.News()
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-timer.C:
				if len(d.wake) == 0 {
					d.everything(l.Store.View())
				}
			case <-asked.news.C():
			case <-followed:
				d.followed()
			case <-w.Wake():
				if pause > time.Millisecond && !wake.Sleep(ctx, pause) {
					return ctx.Err()
				}
			}
		}
		changes, all := w.Take()
		v := l.Store.View()
		for _, id := range asked.take() {
			d.services[id] = true
		}
		if all {
			d.everything(v)
		}
		d.changed(v, changes)
	}
}

// dirty is the set of services to plan for, and when.
type dirty struct {
	services map[string]bool
	wake     map[string]time.Time
	unplaced map[string]bool
	follows  map[string]bool
}

// idle is how long the loop sleeps at most, and a millisecond more for each task. It then plans for all services, in
// case a change was missed.
const idle = 30 * time.Second

func (d *dirty) everything(v state.View) {
	for _, s := range v.Services() {
		d.services[s.Id] = true
	}
}

func (d *dirty) take(now time.Time) []string {
	for id, at := range d.wake {
		if !now.Before(at) {
			d.services[id] = true
			delete(d.wake, id)
		}
	}
	ids := make([]string, 0, len(d.services))
	for id := range d.services {
		ids = append(ids, id)
	}
	clear(d.services)
	slices.Sort(ids)
	for _, id := range ids {
		delete(d.wake, id)
		delete(d.unplaced, id)
		delete(d.follows, id)
	}
	return ids
}

func (d *dirty) note(p Pass) {
	for id, at := range p.Wake {
		d.wake[id] = at
	}
	if d.unplaced == nil {
		d.unplaced = map[string]bool{}
	}
	for _, id := range p.Unplaced {
		d.unplaced[id] = true
	}
	if d.follows == nil {
		d.follows = map[string]bool{}
	}
	for _, id := range p.Follows {
		d.follows[id] = true
	}
}

// followed marks the services that wait for nodes to apply the endpoint table.
func (d *dirty) followed() {
	for id := range d.follows {
		d.services[id] = true
	}
}

func (d *dirty) sleep(v state.View, now time.Time) time.Duration {
	_, tasks := v.Size()
	next := now.Add(idle + time.Duration(tasks)*time.Millisecond)
	for _, at := range d.wake {
		if at.Before(next) {
			next = at
		}
	}
	return max(next.Sub(now), 0)
}

// changed marks the services that deltas concern: their own, those that depend on them, and, if
// nodes or free room changed, those with unplaced tasks.
func (d *dirty) changed(v state.View, changes []state.Change) {
	touched := map[string]bool{} // services whose neighbours are marked, too
	room, nodes := false, false
	for _, c := range changes {
		for _, delta := range c.Deltas {
			row := delta.After
			if row == nil {
				row = delta.Before
			}
			switch r := row.(type) {
			case *api.Task:
				d.services[r.ServiceId] = true
				touched[r.ServiceId] = true
				room = room || delta.After == nil || !state.Live(r)
			case *api.Slot:
				d.services[r.ServiceId] = true
				touched[r.ServiceId] = true
				was, _ := delta.Before.(*api.Slot)
				// Others may want its volume, see inherit.
				room = room || delta.After == nil || was.GetNodeId() != r.NodeId || was.GetVersion() != r.Version
			case *api.Rollout:
				d.services[r.ServiceId] = true
			case *api.Service:
				d.services[r.Id] = true
				touched[r.Id] = true
				was, _ := delta.Before.(*api.Service)
				room = room || len(was.GetAddresses()) > 0 && delta.After == nil // it frees addresses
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
				nodes, room = true, true
				for _, t := range v.TasksOn(r.Id) {
					d.services[t.ServiceId], touched[t.ServiceId] = true, true
				}
			}
		}
	}
	if nodes {
		d.anyNode(v, touched)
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
func (d *dirty) release(before any, r *api.Release) {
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
func (d *dirty) waiting(v state.View) {
	for _, r := range v.OpenRollouts() {
		d.services[r.ServiceId] = true
	}
}

// neighbours marks the services that depend on the changed ones or run near them, and, as services stop in reverse
// order, those that the changed ones depend on.
func (d *dirty) neighbours(v state.View, changed map[string]bool) {
	for id := range changed {
		for _, svc := range v.Needing(id) {
			d.services[svc.Id] = true
		}
		for _, on := range state.Needs(v.Service(id)) {
			d.services[on] = true
		}
	}
}

// anyNode marks the services that depend on nodes without their tasks: global ones, and those that are being judged,
// for which it matters where ports are open and whether another host is left to try.
func (d *dirty) anyNode(v state.View, touched map[string]bool) {
	for _, svc := range v.GlobalServices() {
		d.services[svc.Id], touched[svc.Id] = true, true
	}
	d.waiting(v)
	for _, st := range v.Stacks() {
		for _, step := range v.Underway(st.Name).GetSteps() {
			if step.State == api.StepBegun {
				d.services[spec.ServiceID(st.Name, step.Service)] = true
			}
		}
	}
}
