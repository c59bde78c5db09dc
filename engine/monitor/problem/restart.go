package problem

import (
	"slices"
	"time"

	"orch/engine/api"
)

// A planned outage isn't over when its node is active again: its tasks have yet to start, and their clients fail until
// then. One examination can't tell such a start from any other, so the Watch remembers which problems were part of the
// outage. A new leader doesn't know that, and raises them after Notice.

// withPlannedRestarts returns the findings, with those marked as planned that are only the end of a planned outage.
func (w *Watch) withPlannedRestarts(found []Finding, now time.Time) []Finding {
	found = slices.Clone(found)
	restartingStacks := map[string]bool{}
	for i, f := range found {
		if f.isStarting && w.tracked[f.id()].continuesPlannedOutage(now) {
			found[i] = f.inPlannedOutage()
			restartingStacks[f.Subject.Stack] = true
		}
	}
	for i, f := range found {
		if f.Code != CodeRequestsFailing {
			continue
		}
		t := w.tracked[f.id()]
		if restartingStacks[f.Subject.Stack] { // it may need the service that starts, without depends_on
			found[i] = f.inPlannedOutage()
		} else if t.continuesPlannedOutage(now) && f.hasNoFailureAfter(t.lastInPlannedOutage.Add(Notice)) {
			found[i] = f.planned() // a quiet site's symptom stays until a request succeeds
		}
	}
	return found
}

// continuesPlannedOutage reports whether a problem, which may be nil, has been there ever since a planned outage, and
// has time left. After that, it must be able to get an alarm of its own, because the one about its node ends.
func (t *trackedProblem) continuesPlannedOutage(now time.Time) bool {
	return t != nil && !t.lastInPlannedOutage.IsZero() && now.Sub(t.firstSeen) < PlannedNotice
}

// notePlannedOutage updates lastInPlannedOutage after an examination.
func (t *trackedProblem) notePlannedOutage(now time.Time) {
	if !t.isPresent {
		t.lastInPlannedOutage = time.Time{}
	} else if t.isInPlannedOutage {
		t.lastInPlannedOutage = now
	}
}

func (f Finding) inPlannedOutage() Finding {
	f.isInPlannedOutage = true
	return f.planned()
}

// hasNoFailureAfter reports whether all failed requests of a finding are known to be older than a time.
func (f Finding) hasNoFailureAfter(at time.Time) bool {
	return !f.lastFailure.IsZero() && !f.lastFailure.After(at)
}

// lastFailedRequest returns when a node last saw a request to a service fail, or the zero time.
func (ev *Evidence) lastFailedRequest(service string) (last time.Time) {
	for _, n := range ev.Nodes {
		for _, s := range n.Facts.GetSymptoms() {
			isOfRequests := s.Service == service && s.Kind == api.SymptomRequestsFailing
			if isOfRequests && s.LastFailureAt != nil && s.LastFailureAt.AsTime().After(last) {
				last = s.LastFailureAt.AsTime()
			}
		}
	}
	return last
}
