package ingress

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
)

// This file chooses among a backend's targets, and waits for one while there is none.

// tries holds the outcomes of the failed attempts for one connection or request, by task.
type tries map[string]tryOutcome

type tryOutcome uint8

const (
	notReached tryOutcome = iota // the task has seen nothing, so it may be tried again after a pause
	reached                      // the task may have seen the request
)

func (t tries) has(target *api.Target) bool {
	_, ok := t[target.TaskId]
	return ok
}

// hasUnreached reports whether some target couldn't be reached.
func (t tries) hasUnreached() bool {
	for _, outcome := range t {
		if outcome == notReached {
			return true
		}
	}
	return false
}

// forgetUnreached lets the targets that couldn't be reached be picked again.
func (t tries) forgetUnreached() {
	for task, outcome := range t {
		if outcome == notReached {
			delete(t, task)
		}
	}
}

// pick reserves a target that wasn't tried, or returns nil if none is left. With steered
// traffic it prefers the version whose turn it is; then targets that aren't suspect; then the
// one with the fewest connections.
func (b *backend) pick(state *retryState) (best *api.Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.targets) == 0 {
		return nil
	}
	// A retry keeps its turn, as another one would distort the shares, unless the targets or the shares have changed.
	if state.turn.rotation != b.rotation {
		state.turn = b.rotation.take(&b.versions)
	}
	for i := range b.targets {
		t := b.targets[(state.turn.first+i)%len(b.targets)]
		if !state.tried.has(t) && (best == nil || b.isBetter(t, best, state.turn.prefersFresh)) {
			best = t
		}
	}
	if best != nil {
		b.counts[best.TaskId]++
	}
	return best
}

// isBetter reports whether to prefer t to another target.
func (b *backend) isBetter(t, than *api.Target, prefersFresh bool) bool {
	switch {
	case b.steered && t.Fresh != than.Fresh:
		return t.Fresh == prefersFresh
	case t.Suspect != than.Suspect:
		return than.Suspect
	}
	return b.counts[t.TaskId] < b.counts[than.TaskId]
}

// returnTurn undoes the turn that pick has taken for a request that the translator will pick a target for again.
// Otherwise each such request would take two turns, and a version that speaks HTTP/2 would get more than its share.
func (b *backend) returnTurn(t turn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.rotation == b.rotation {
		b.rotation.returned = append(b.rotation.returned, t)
	}
}

// pickOrWait is pick, but waits while no target is left. It returns nil once ctx has ended, if too
// many connections wait, or if the port is no longer published. Targets that couldn't be
// reached are retried after retryPause.
func (b *backend) pickOrWait(ctx context.Context, state *retryState) *api.Target {
	for {
		// The channel is taken before pick, so that a change between pick and wait isn't missed.
		b.mu.Lock()
		news, pause := b.targetsChanged, b.retryPause(time.Now())
		b.mu.Unlock()
		if target := b.pick(state); target != nil {
			return target
		}
		waitCtx, cancel := ctx, func() {}
		if state.tried.hasUnreached() {
			waitCtx, cancel = context.WithTimeout(ctx, pause)
		}
		haveTargetsChanged := b.wait(waitCtx, news)
		isPauseOver := waitCtx.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case haveTargetsChanged:
			clear(state.tried)
		case isPauseOver:
			state.tried.forgetUnreached()
		default:
			return nil
		}
	}
}

// retryPause returns the pause before a target that couldn't be reached is retried; b.mu is held. The pause is as
// long as the service has been awake, so it doubles with each retry. Without autoscale, it is always the maximum.
func (b *backend) retryPause(now time.Time) time.Duration {
	return min(max(now.Sub(b.wokeAt), minRetryPause), maxRetryPause)
}

// wait waits until the targets change, and reports whether they did.
func (b *backend) wait(ctx context.Context, news <-chan struct{}) bool {
	b.mu.Lock()
	if b.waiting >= maxHeld || b.isUnpublished {
		b.mu.Unlock()
		return false
	}
	b.waiting++
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		b.waiting--
		b.mu.Unlock()
	}()
	select {
	case <-ctx.Done():
		return false
	case <-news:
		return true
	}
}

// hasTarget reports whether a target's task is in rotation; b.mu is held.
func (b *backend) hasTarget(t *api.Target) bool {
	return slices.ContainsFunc(b.targets, func(o *api.Target) bool { return o.TaskId == t.TaskId })
}

// release ends the reservation of a target. It reports that for a task out of rotation, which may be waiting to stop.
func (b *backend) release(t *api.Target) {
	b.mu.Lock()
	b.counts[t.TaskId]--
	if b.counts[t.TaskId] == 0 {
		delete(b.counts, t.TaskId)
	}
	isDraining := b.isUnpublished || !b.hasTarget(t)
	b.mu.Unlock()
	if isDraining && b.ended != nil {
		b.ended()
	}
}
