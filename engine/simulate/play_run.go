package simulate

import (
	"context"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/alert"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// playRun is a Play in progress. It has three phases: the release, the operator's moves and drains, and the time of
// Play.Watch. If a service has autoscale, the LeadIn comes before them.
type playRun struct {
	play    *Play
	world   *World
	started time.Time // when the release starts
	meters  meters
	prober  *playProber

	scalers  []*serviceScaler // one for each service with autoscale
	nextTick time.Time        // when their load is measured next

	// From the start of the release on:
	release           uint64 // its number
	recorder          *recorder
	hadReadyFreshTask bool                    // a node in Play.Down may be waiting for that
	nodesTakenDown    map[string]bool         // by name
	killedAt          map[rolloutOp]bool      // the ops at which Play.Kill has killed the leader
	alerts            map[string]*alert.Watch // by "SERVICE:ALERT"
	requests          operatorRequests
	pushesMade        int       // of Play.Pushes
	watchUntil        time.Time // the end of the last phase; zero until that has begun
	// mustSettleAgain is set by a signal, a lost node or a new leader, so that the clock waits for the reaction.
	mustSettleAgain bool
}

// Run plays the release on a copy of a steady world, until it has ended or waits for an operator.
func (p *Play) Run(ctx context.Context, steady *World) (*Played, error) {
	r := newPlayRun(p, steady)
	if err := r.runLeadIn(ctx); err != nil {
		return nil, err
	}
	if err := r.startRelease(ctx); err != nil {
		return nil, err
	}
	// A release that uses up maxTurns is reported as under way. Autoscale and refreshes may need any number of turns,
	// but watchUntil ends them.
	for turn := 0; turn < maxTurns || r.isWatchingAutoscale() || r.isWatchingPushes(); turn++ {
		done, err := r.takeTurn(ctx)
		if err != nil {
			return nil, err
		}
		if done {
			break
		}
	}
	played := r.recorder.finish(r.release)
	r.explainOutdated(played)
	for _, s := range r.scalers {
		played.Services[s.name].Scaled = &s.result
	}
	return played, nil
}

// newPlayRun works on a copy of the steady world, so that it can be used again.
func newPlayRun(p *Play, steady *World) *playRun {
	w := From(steady.State.View(), steady.Now)
	r := &playRun{
		play: p, world: w, started: w.Now.Add(p.leadIn()),
		scalers: newScalers(p), nextTick: w.Now.Add(api.LoadInterval),
		nodesTakenDown: map[string]bool{}, killedAt: map[rolloutOp]bool{}, alerts: map[string]*alert.Watch{},
		requests: operatorRequests{movesLeft: p.Moves, drainsLeft: p.Drain},
	}
	p.equip(w, r.isFresh)
	r.meters = newMeters(p, w, r.started)
	r.prober = newPlayProber(p, w, r.meters)
	w.Prober = r.prober
	w.IsObserved = r.meters.has
	return r
}

// startRelease commits the release, and records all entries from then on.
func (r *playRun) startRelease(ctx context.Context) error {
	r.recorder = newRecorder(r.play, r.world)
	r.world.Committed = r.noteEntry // without the check of ctx below, or a timeout would be reported as a refusal
	result, err := r.world.ApplySource(r.play.After, "run")
	if err := r.failOverIfKilled(err); err != nil {
		return fmt.Errorf("the release is refused: %w", err)
	}
	r.release = result.Release // a kill comes after the entry, so the result is valid then, too
	if err := r.openRegistry(); err != nil {
		return err
	}

	// The release may have renamed volumes, and the world knows them by the ids under which they are stored.
	r.world.Data = map[string]Data{}
	for id, data := range r.play.Data {
		r.world.Data[r.world.State.View().StoredVolume(id)] = data
	}
	r.world.Committed = func(v state.View, deltas []state.Delta) error {
		if err := r.noteEntry(v, deltas); err != nil {
			return err
		}
		return checkTimeout(ctx) // one instant may have thousands of entries
	}
	return nil
}

// isFresh reports whether a task was created since the release began.
func (r *playRun) isFresh(t *api.Task) bool { return !t.CreatedAt.AsTime().Before(r.started) }

// beginWatching enters the last phase. Without Play.Watch, that takes no time.
func (r *playRun) beginWatching() { r.watchUntil = r.world.Now.Add(r.play.Watch) }

func (r *playRun) isWatching() bool { return !r.watchUntil.IsZero() }

func (r *playRun) isWatchingAutoscale() bool { return r.isWatching() && len(r.scalers) > 0 }

// takeTurn settles the world. Then it either causes what is due from outside, which the next turn settles at the same
// instant, or moves the clock to the next event.
func (r *playRun) takeTurn(ctx context.Context) (done bool, err error) {
	if err := r.failOverIfKilled(r.world.Settle()); err != nil {
		return false, err
	}
	nextInside := r.world.nextWake()
	nextOutside, err := r.causeOutsideEvents()
	if err != nil {
		return false, err
	}
	if r.mustSettleAgain {
		r.mustSettleAgain = false
		return false, nil
	}
	next := span.Earlier(nextInside, nextOutside)

	if r.isOperatorsTurn(next) {
		requested, err := r.makeNextRequest()
		if requested || err != nil {
			return false, r.failOverIfKilled(err)
		}
		if !r.isOperatorWaiting(next) {
			r.beginWatching()
		}
	}

	// Alerts come last, because their next probe must not hide that the release is stuck.
	nextAlert, err := r.checkAlerts()
	if err != nil {
		return false, err
	}
	return r.passTime(ctx, span.Earlier(next, nextAlert))
}

// causeOutsideEvents takes the nodes down, pushes the images and sends the signals that are due. nextDue is zero if
// none is scheduled.
func (r *playRun) causeOutsideEvents() (nextDue time.Time, err error) {
	nextNodeDown, err := r.takeNodesDown()
	if err != nil {
		return time.Time{}, err
	}
	nextPush := r.pushImages()
	nextSignal, err := r.sendSignals()
	return span.Earlier(span.Earlier(nextNodeDown, nextPush), nextSignal), err
}

// isOperatorsTurn reports whether the run is in its second phase. next is the time of the next event, or zero.
func (r *playRun) isOperatorsTurn(next time.Time) bool {
	if r.isWatching() {
		return false
	}
	// A release that is stuck, as on a signal that nobody sends, gives way to the operator like one that has ended.
	isStuck := next.IsZero() || next.Sub(r.started) > maxLookAhead
	return isStuck || r.isReleaseEndedOrHalted()
}

// passTime moves the clock toward the next event, or reports that the run is done. next is zero if there is no event.
// The last phase has begun in that case, because the release counts as stuck and the operator doesn't wait.
func (r *playRun) passTime(ctx context.Context, next time.Time) (done bool, err error) {
	if r.isWatching() && (next.IsZero() || next.After(r.watchUntil)) {
		// Nothing is due before the end, so only autoscale can still change something.
		if len(r.scalers) == 0 || !r.world.Now.Before(r.watchUntil) {
			return true, nil
		}
		next = r.watchUntil
	}
	if err := checkTimeout(ctx); err != nil {
		return false, err
	}
	return false, r.failOverIfKilled(r.advance(ctx, next))
}

// checkTimeout returns an error once ctx has ended.
func checkTimeout(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("the simulation takes too long: %w", context.Cause(ctx))
}

// isReleaseEndedOrHalted reports whether the release has ended, or all of its open steps wait for an operator.
func (r *playRun) isReleaseEndedOrHalted() bool {
	v := r.world.State.View()
	rel := v.Release(r.play.After.Spec.Name, r.release)
	if rel.GetOutcome() != "" {
		return true
	}
	halted := 0
	for _, s := range rel.GetSteps() {
		if s.State != api.StepBegun && s.State != api.StepRestoring {
			continue // it has ended, or waits for another step
		}
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		ro := v.Rollout(svc.GetRolloutId())
		hasRollout := ro.GetRelease() == rel.Number // not if the step only creates or scales its service
		if !hasRollout || !state.Halted(ro) {
			return false
		}
		halted++
	}
	return halted > 0
}
