package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A dump is the output of a command such as pg_dump. It is only of use if the declared command can load it again, so
// orch tries that without being asked. A "load" is an ordinary check (check.go) of a dump.

// quickLoads is how often the load of a first dump is tried at the usual pace. It is expensive, so it is then tried
// once a day, and after each release.
const quickLoads = 4

func isDump(b *api.Backup) bool { return b.Spec.GetConsistency() == api.ConsistencyDump }

// isUnproven reports whether a track makes dumps, none of which has passed a check. Retention keeps the newest one that
// has, so nothing else has to remember it.
func (t *track) isUnproven() bool {
	if !t.isDeclared() || len(t.unexpired) == 0 || !isDump(t.newest()) {
		return false
	}
	return !slices.ContainsFunc(t.unexpired, func(b *api.Backup) bool { return isDump(b) && isVerified(b) })
}

// scheduleLoad checks the newest dump of a track until one has passed, even if the playbook asks for no checks.
func (p *pass) scheduleLoad(t *track) {
	if !t.isUnproven() || t.openRun(api.RunVerify) != nil {
		return
	}
	if isRefuted(t.newest()) {
		return // this dump is known to be bad, so the next one is tried
	}
	if p.reachedOrWake(t.loadDue(p.v)) {
		p.startCheck(t)
	}
}

// loadDue returns when an unproven track's next attempt to load a dump is due; zero: at once.
func (t *track) loadDue(v state.View) time.Time {
	last := t.lastRun(api.RunVerify)
	due := t.retryAt(v, last, day) // a load has no interval of its own that could limit the pause
	isPausing := !due.IsZero()
	// A load that keeps failing, or that an operator has cancelled, isn't repeated soon.
	if isPausing && (attemptOf(last) >= quickLoads || last.Outcome == api.OutcomeCancelled) {
		due = last.EndedAt.AsTime().Add(day)
	}
	// A release may have been the repair, even if it came while that run was in progress. Its services may only have
	// changed by its end.
	releasedAt := cmp.Or(t.release.GetEndedAt(), t.release.GetCreatedAt()).AsTime()
	if releasedAt.After(last.GetCreatedAt().AsTime()) {
		return span.Earlier(due, releasedAt) // releasedAt if due is zero
	}
	return due
}

// whyUnproven returns what has kept a track's first dump from being loaded, or "".
func (t *track) whyUnproven() string {
	if last := t.lastRun(api.RunVerify); t.isUnproven() && hasFailed(last) {
		return phrase.Reason(last)
	}
	return ""
}
