package simulate

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/span"
)

// maxPasses bounds the passes at one instant in which no rollout advances; more mean that the cluster never comes to
// rest. It is not a user's limit.
const maxPasses = 3000

// errRestless means that the leader never came to rest.
var errRestless = fmt.Errorf("not at rest after %d passes", maxPasses)

// Settle lets the leader and the agents work until neither has anything left to do at this instant.
func (w *World) Settle() error { return w.settle(2 * rollout.MaxOps) } // a rollout and its rollback

// settle repeats rounds of the control loop, the leader's other loops and the agents until none of them does anything.
// It gives up after maxPasses rounds. That count restarts whenever a rollout begins a new op whose number is at most
// lastOp, so with 0 it never restarts.
func (w *World) settle(lastOp uint64) error {
	for _, a := range w.agents {
		a.stopOverdue(w)
	}
	begun := map[string]uint64{}
	for left := maxPasses; left > 0; left-- {
		changes, err := w.pass()
		if err != nil {
			return err
		}
		if advanced := noteOps(begun, changes, lastOp); advanced {
			left = maxPasses // a rollout may take all of its ops at one instant, and has a limit of its own
		}
		loopsWorked, err := w.runLoops()
		if err != nil {
			return err
		}
		agentsWorked, err := w.stepAgents()
		if err != nil {
			return err
		}
		if len(changes) == 0 && !loopsWorked && !agentsWorked {
			return nil
		}
	}
	return errRestless
}

// stepAgents gives a turn to each agent that may have something to do, and then lets the tasks elect their roles.
func (w *World) stepAgents() (worked bool, err error) {
	for _, id := range w.awake() {
		delete(w.roused, id) // before the turn, which may rouse it again
		stepped, err := w.agents[id].step(w)
		if err != nil {
			return false, err
		}
		worked = worked || stepped
	}
	rolesChanged, err := w.elect()
	return worked || rolesChanged, err
}

// noteOps records in begun, by rollout, the number of the newest op that changes begin, and reports whether one has
// risen. Ops after lastOp don't count, so that settle always ends.
func noteOps(begun map[string]uint64, changes []*api.Changes, lastOp uint64) (advanced bool) {
	for _, c := range changes {
		for _, a := range c.Rollouts {
			if a.Begin != nil && a.Seq > begun[a.Id] && a.Seq <= lastOp {
				begun[a.Id], advanced = a.Seq, true
			}
		}
	}
	return advanced
}

// Plan returns what the leader would do now with all services.
func (w *World) Plan() control.Pass {
	return control.Plan(w.State.View(), w.services(), w.controlWorld(), w.Now)
}

// controlWorld returns what control.Plan needs from outside the state.
func (w *World) controlWorld() control.World {
	followed := state.Everywhere
	if w.Followed != nil {
		followed = w.Followed()
	}
	return control.World{World: rollout.World{Strategy: w.Strategy, Prober: w.Prober}, Followed: followed}
}

func (w *World) services() []string {
	var ids []string
	for _, s := range w.State.View().Services() {
		ids = append(ids, s.Id)
	}
	return ids
}

// pass plans once, and commits and returns the changes.
func (w *World) pass() ([]*api.Changes, error) {
	v := w.State.View()
	ids := w.services()
	if w.Choose != nil {
		ids = w.Choose(v, w.Now)
	}
	p := control.Plan(v, ids, w.controlWorld(), w.Now)
	if w.Planned != nil {
		w.Planned(p)
	}
	w.wake = time.Time{}
	for _, at := range p.Wake {
		w.wake = span.Earlier(w.wake, at)
	}
	if w.NextWake != nil {
		w.wake = w.NextWake() // p.Wake only covers the services that Choose has picked
	}
	for _, c := range p.Changes {
		if err := w.commit(&api.Command{Kind: &api.Command_Changes{Changes: c}}); err != nil {
			return nil, err
		}
	}
	return p.Changes, nil
}

// Advance moves the clock by d, stopping whenever the leader or an agent is due.
func (w *World) Advance(d time.Duration) error {
	end := w.Now.Add(d)
	for {
		if err := w.Settle(); err != nil {
			return err
		}
		if !w.Now.Before(end) {
			return nil
		}
		w.Now = span.Earlier(end, w.nextWake())
	}
}

// nextWake returns when the leader or an agent is due next, or zero. The world must be settled, so that times up to now
// have been dealt with.
func (w *World) nextWake() (next time.Time) {
	consider := func(at time.Time) {
		if at.After(w.Now) {
			next = span.Earlier(next, at)
		}
	}
	consider(w.wake)
	consider(w.loopsWake)
	for _, a := range w.agents {
		if !a.down { // a disconnected agent takes no turns
			consider(a.nextTaskChange(w))
			consider(a.nextJob())
			consider(a.worker.next())
		}
	}
	return next
}
