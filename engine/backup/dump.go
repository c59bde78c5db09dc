package backup

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// quickLoads is how often the load of a first dump is tried at the usual pace. It is expensive, so it is then tried
// once a day, and after each release.
const quickLoads = 4

func isDump(b *api.Backup) bool { return b.Spec.GetConsistency() == api.ConsistencyDump }

// isUnproven reports whether a track makes dumps, none of which has passed a check. Retention keeps the newest one that
// has, so nothing else has to remember it.
func (t *track) isUnproven() bool {
	return t.spec != nil && len(t.usable) > 0 && isDump(t.usable[0]) &&
		!slices.ContainsFunc(t.usable, func(b *api.Backup) bool { return isDump(b) && isVerified(b) })
}

// scheduleLoad checks the newest dump of a track until one has passed, even if the playbook asks for no checks.
func (p *pass) scheduleLoad(t *track) {
	if !t.isUnproven() || isRefuted(t.usable[0]) || t.runOf(t.open, api.RunVerify) != nil {
		return
	}
	last := t.runOf(t.ended, api.RunVerify)
	due := t.retryAt(p.v, last, day)
	if !due.IsZero() && (last.Failures+1 >= quickLoads || last.Outcome == api.OutcomeCancelled) {
		due = last.EndedAt.AsTime().Add(day)
	}
	// A release may have been the repair, even if it came while that run was in progress. Its services may only have
	// changed by its end.
	if at := cmp.Or(t.release.GetEndedAt(), t.release.GetCreatedAt()).AsTime(); at.After(last.GetCreatedAt().AsTime()) {
		due = span.Earlier(due, at)
	}
	if !p.reached(due) {
		return
	}
	if run, o := t.newCheck(p.v, t.usable[0], nil, p.now); o == nil {
		p.startScheduled(t.subject, run)
	}
}

// whyUnproven returns what has kept a track's first dump from being loaded, or "".
func (t *track) whyUnproven() string {
	if last := t.runOf(t.ended, api.RunVerify); t.isUnproven() && last.GetOutcome() == api.OutcomeFailed {
		return phrase.Reason(last)
	}
	return ""
}
