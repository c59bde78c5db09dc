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

// maxPasses bounds the control loop's passes at one instant in which no rollout advances; more mean that the cluster
// never comes to rest. It is not a user's limit.
const maxPasses = 3000

// errNeverSettles means that the leader never came to rest.
var errNeverSettles = fmt.Errorf("not at rest after %d passes", maxPasses)

// Settle lets the leader and the agents work until neither has anything left to do at this instant.
func (w *World) Settle() error {
	// A rollout may take all of its ops at one instant, so each new op counts as progress.
	return w.settle(newestOps{}.advance)
}

// settleWithinMaxPasses is like Settle, but also gives up on a rollout that keeps beginning ops.
func (w *World) settleWithinMaxPasses() error {
	return w.settle(func([]*api.Changes) bool { return false })
}

// newestOps has the number of the newest op that each rollout has begun, by the rollout's id.
type newestOps map[string]uint64

// advance records the ops that changes begin, and reports whether a rollout has got further.
func (newest newestOps) advance(changes []*api.Changes) (advanced bool) {
	const lastOp = 2 * rollout.MaxOps // of a rollout and its rollback; later ones don't count, so Settle always ends
	for _, c := range changes {
		for _, step := range c.Rollouts {
			if step.Begin != nil && step.Seq > newest[step.Id] && step.Seq <= lastOp {
				newest[step.Id] = step.Seq
				advanced = true
			}
		}
	}
	return advanced
}

// settle repeats rounds of the control loop, the leader's other loops and the agents until none of them does anything.
// It gives up after maxPasses rounds in a row in which makesProgress finds none in the control loop's changes.
func (w *World) settle(makesProgress func([]*api.Changes) bool) error {
	for _, a := range w.agents {
		a.stopOverdue(w) // once is enough, as the clock stands still below
	}
	for left := maxPasses; left > 0; left-- {
		w.recordHistories()
		changes, err := w.pass()
		if err != nil {
			return err
		}
		if makesProgress(changes) {
			left = maxPasses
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
	return errNeverSettles
}

// stepAgents gives a turn to each agent that may have something to do, and then lets the tasks elect their roles.
func (w *World) stepAgents() (worked bool, err error) {
	for _, id := range w.collectTurns() {
		delete(w.needsTurn, id) // before the turn, which may call for another one
		stepped, err := w.agents[id].step(w)
		if err != nil {
			return false, err
		}
		worked = worked || stepped
	}
	rolesChanged, err := w.elect()
	return worked || rolesChanged, err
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
	asked := rollout.World{Strategy: w.Strategy, Prober: w.Prober, IsObserved: w.IsObserved}
	return control.World{World: asked, Followed: followed}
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
	w.controlDue = time.Time{}
	for _, at := range p.Wake {
		w.controlDue = span.Earlier(w.controlDue, at)
	}
	if w.NextWake != nil {
		w.controlDue = w.NextWake() // p.Wake only covers the services that Choose has picked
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
	consider(w.controlDue)
	consider(w.loopsDue)
	for _, a := range w.agents {
		if !a.isDisconnected {
			consider(a.nextTaskChange(w))
			consider(a.nextTransferEnd())
			consider(a.backups.nextStepEnd())
		}
	}
	return next
}
