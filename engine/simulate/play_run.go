package simulate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/alert"
	"orch/engine/spec"
	"orch/engine/state"
)

// errKilled is returned after an entry to interrupt the leader at that point; see survive.
var errKilled = errors.New("the leader was killed")

// run is a Play in progress. It has three phases: the release, the operator's moves and drains, and the time of
// Play.Watch.
//
// The Play is the scenario, and the World is the cluster. A commit that may advance a rollout or a move can return
// errKilled, so its error has to pass through survive.
type run struct {
	*Play
	*World
	mover
	out *Played

	started    time.Time // when the release starts
	number     uint64    // of the release
	watchUntil time.Time // the end of the last phase; zero until that has begun

	newReady     bool                    // a task of the release has been ready
	hasNewLeader bool                    // a new leader hasn't planned yet
	down         map[string]bool         // the nodes in Play.Down that have gone down
	killed       map[string]bool         // the ops at which a leader was killed, as "ROLLOUT OP"
	watches      map[string]*alert.Watch // by "SERVICE:ALERT"
	loaded       []*loaded               // the services with autoscale
	tick         time.Time               // when their load is measured next
}

// Run plays the release on a copy of a steady world, until it has ended or waits for an operator.
func (p *Play) Run(ctx context.Context, steady *World) (*Played, error) {
	r := newRun(*p, steady)
	// If a service has autoscale, the previous release first runs under load until r.started (see leadIn).
	if err := r.scaleOlder(ctx); err != nil {
		return nil, err
	}
	if err := r.startRelease(ctx); err != nil {
		return nil, err
	}
	// A release that uses up maxTurns is reported as under way. Autoscale may need any number of turns, but watchUntil
	// ends them.
	for turn := 0; turn < maxTurns || r.isWatchingAutoscale(); turn++ {
		done, err := r.takeTurn(ctx)
		if err != nil {
			return nil, err
		}
		if done {
			break
		}
	}
	for _, l := range r.loaded {
		r.out.Services[l.name].Scaled = &l.out
	}
	return r.out.end(r.number), nil
}

// newRun works on copies of the Play and the world, so that both can be used again.
func newRun(p Play, steady *World) *run {
	w := From(steady.State.View(), steady.Now)
	r := &run{Play: &p, World: w, started: w.Now.Add(p.leadIn()), down: map[string]bool{}, killed: map[string]bool{}}
	p.equip(w, r.started)
	p.startMeters(w, r.started)
	// Before the release, only the traffic is recorded. startRelease replaces this function.
	w.Committed = func(v state.View, _ []state.Delta) error {
		p.noteTraffic(v, w)
		return nil
	}
	return r
}

// startRelease commits the release, and records all entries from then on.
func (r *run) startRelease(ctx context.Context) error {
	r.out = newPlayed(r.Play, r.World)
	r.Committed = r.noteEntry // without the check of ctx below, so that a timeout isn't reported as a refusal
	result, err := r.ApplySource(r.After, "run")
	if err := r.survive(err); err != nil {
		return fmt.Errorf("the release is refused: %w", err)
	}
	r.number = result.Release // a kill comes after the entry, so the result is valid then, too

	// The release may have renamed volumes, and the world knows them by the ids under which they are stored.
	r.World.Data = map[string]Data{}
	for id, data := range r.Play.Data {
		r.World.Data[r.State.View().StoredVolume(id)] = data
	}
	r.Committed = func(v state.View, deltas []state.Delta) error {
		if err := r.noteEntry(v, deltas); err != nil {
			return err
		}
		return tooLong(ctx) // one instant may have thousands of entries
	}
	return nil
}

func (r *run) isWatching() bool { return !r.watchUntil.IsZero() }

func (r *run) isWatchingAutoscale() bool { return r.isWatching() && len(r.loaded) > 0 }

// takeTurn settles the world. Then it either causes what is due from outside, which the next turn settles at the same
// instant, or moves the clock to the next event.
func (r *run) takeTurn(ctx context.Context) (done bool, err error) {
	if err := r.survive(r.Settle()); err != nil {
		return false, err
	}
	events := agenda{next: r.nextWake()}
	// Both calls pass their commits through survive. They set events.happened, or bring events.next forward.
	if err := r.takeNodesDown(&events); err != nil {
		return false, err
	}
	if err := r.sendSignals(&events); err != nil {
		return false, err
	}
	// The world is no longer at rest, so the clock must not move yet.
	if events.happened || r.hasNewLeader {
		r.hasNewLeader = false
		return false, nil
	}

	// The second phase begins once the release gets no further. The third begins once the operator has nothing left to
	// request or to wait for. Without Play.Watch it takes no time, so passTime then ends the run.
	isStuck := events.next.IsZero() || events.next.Sub(r.started) > maxLookAhead
	if !r.isWatching() && (r.isReleaseOver() || isStuck) {
		requested, err := r.operate()
		if err := r.survive(err); err != nil {
			return false, err
		}
		if requested {
			return false, nil
		}
		if !r.isOperatorWaiting(events.next) {
			r.watchUntil = r.Now.Add(r.Watch)
		}
	}

	next, err := r.checkAlerts(events.next)
	if err != nil {
		return false, err
	}
	return r.passTime(ctx, next)
}

// passTime moves the clock toward the next event, or reports that the run is done. next is zero if there is no event.
// The last phase has begun in that case, because the release counts as stuck and the operator doesn't wait.
func (r *run) passTime(ctx context.Context, next time.Time) (done bool, err error) {
	if r.isWatching() && (next.IsZero() || next.After(r.watchUntil)) {
		// Nothing is due before the end, so only autoscale can still change something.
		if len(r.loaded) == 0 || !r.Now.Before(r.watchUntil) {
			return true, nil
		}
		next = r.watchUntil
	}
	if err := tooLong(ctx); err != nil {
		return false, err
	}
	return false, r.survive(r.advance(ctx, next))
}

// tooLong returns an error once ctx has ended.
func tooLong(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("the simulation takes too long: %w", context.Cause(ctx))
}

// isReleaseOver reports whether the release has ended, or all of its open steps wait for an operator.
func (r *run) isReleaseOver() bool {
	v := r.State.View()
	rel := v.Release(r.After.Spec.Name, r.number)
	if rel.GetOutcome() != "" {
		return true
	}
	halted := 0
	for _, s := range rel.GetSteps() {
		if s.State != api.StepBegun && s.State != api.StepRestoring {
			continue
		}
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		ro := v.Rollout(svc.GetRolloutId())
		if ro.GetRelease() != rel.Number || !state.Halted(ro) {
			return false
		}
		halted++
	}
	return halted > 0
}

// survive lets another leader take over if err is that the leader was killed: changes that the old
// one had not proposed yet are lost.
func (r *run) survive(err error) error {
	if !errors.Is(err, errKilled) {
		return err
	}
	if err := r.KillLeader(); err != nil {
		return err
	}
	r.failOver() // time passes without a leader
	r.hasNewLeader = true
	return nil
}

// noteEntry records a committed entry. It returns errKilled if the Play kills the leader after it. The entry is in the
// log even then, so all of it is recorded.
func (r *run) noteEntry(v state.View, deltas []state.Delta) error {
	killsLeader := false
	for _, d := range deltas {
		switch after := d.After.(type) {
		case *api.Task:
			isFresh := r.isPlayed(after.ServiceId) && !after.CreatedAt.AsTime().Before(r.started)
			if isFresh && after.Status.GetReady() {
				r.newReady = true
			}
		case *api.Volume:
			move, entered := r.out.noteMove(v, after)
			if entered != "" && r.KillMove != nil && r.KillMove(move, entered) {
				killsLeader = true
			}
		case *api.Rollout:
			before, _ := d.Before.(*api.Rollout)
			if r.decideKill(before, after) {
				killsLeader = true
			}
		}
	}
	for _, l := range r.loaded {
		if text := l.note(v, r.Now); text != "" {
			r.out.Events = append(r.out.Events, text)
		}
	}
	r.out.note(v, r.World, deltas)
	r.noteTraffic(v, r.World)
	if killsLeader {
		return errKilled
	}
	return nil
}

// decideKill reports whether the leader is killed at an op that a rollout has just begun. Each op kills at most once,
// even if an interrupted rollout drops it from its journal and begins it again.
func (r *run) decideKill(before, after *api.Rollout) (kill bool) {
	if r.Kill == nil {
		return false
	}
	_, service := spec.SplitServiceID(after.ServiceId)
	for op := len(before.GetJournal()); op < len(after.Journal); op++ {
		key := fmt.Sprint(after.Id, " ", op)
		if !r.killed[key] && r.Kill(service, op) {
			r.killed[key] = true
			kill = true
		}
	}
	return kill
}
