package problem

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// A finding is what one examination reports. A row (api.Problem) records that operators were told of a problem. Several
// findings may belong to one row: while shop/web crashes, it is unready, then restarting, then unready again, and that
// should be one alarm. So the findings of each examination are reduced to one sighting for each row. A trackedProblem
// adds up how long the sightings have lasted, and Watch raises or ends the row.
//
// A problem is raised once it has lasted for Notice. A planned one, at which an operator is probably at work, gets
// PlannedNotice. A silent one is never raised, because another finding tells the same.

// sighting is how a problem shows in one examination.
type sighting struct {
	Finding
	isCaused bool // a problem of a node explains it
}

// outageCodes are all one problem for the clients of a service, however that shows at the moment. They share a row.
var outageCodes = append([]Code{
	CodeServiceUnready, CodeServiceFailing, CodeRoleVacant, CodeNotListening, CodeRequestsFailing,
}, unreadyReasons...)

// unreadyReasons are the codes that say why tasks aren't ready.
var unreadyReasons = []Code{CodeOutOfMemory, CodeOutOfPids, CodeTaskPaused, CodeTaskRestarting}

// id returns the id of a finding's row. part is empty, except for the kind of a failed network check.
func (f Finding) id() string {
	code := f.Code
	if slices.Contains(outageCodes, code) {
		code = CodeServiceUnready
	}
	return strings.TrimSpace(strings.Join([]string{string(f.Subject.Kind), f.Subject.ID, string(code), f.part}, " "))
}

// sightings has the worst finding for each row, by its id.
type sightings map[string]sighting

// sightingsOf returns the sightings for the result of an examination. A finding's consequences are the findings that it
// explains, such as the outage of a service on a node that is down. They get sightings too.
func sightingsOf(found []Finding) sightings {
	all := sightings{}
	hitStacks := map[string]bool{} // those with a service that a node's problem affects
	for _, f := range found {      // those of nodes come first
		// Requests probably fail because the service needs another one of its stack, whose node has failed.
		all.add(sighting{Finding: f, isCaused: f.Code == CodeRequestsFailing && hitStacks[f.Subject.Stack]})

		isOfNode := f.Subject.Kind == KindNode
		for _, consequence := range f.Consequences {
			if f.Planned {
				consequence.Planned = true
			}
			all.add(sighting{Finding: consequence, isCaused: isOfNode})
			if isOfNode && consequence.Subject.Kind == KindService {
				hitStacks[consequence.Subject.Stack] = true
			}
		}
	}
	return all
}

// add keeps the worse of two sightings for the same row, or merges an outage with its reason.
func (all sightings) add(s sighting) {
	if s.Code == CodeInMaintenance {
		return // an operator has asked for it, so it never becomes an event
	}
	if s.Severity == Transient {
		s.Planned = true // it gets as much time as a planned one
	}
	id := s.id()
	old, exists := all[id]
	// Examine lists a service's outage before its symptoms, so the reason always comes second. An outage that a node
	// explains already has its reason.
	if slices.Contains(unreadyReasons, s.Code) && old.Code == CodeServiceUnready && !old.isCaused {
		// The message starts with why the tasks aren't ready, such as a lack of memory. Apart from the severity and the
		// text, all fields are the reason's, including the advice and Planned.
		s.Severity = max(s.Severity, old.Severity)
		s.Problem += "; " + old.Problem
		all[id] = s
		return
	}
	if !exists || s.Severity > old.Severity {
		all[id] = s
	}
}

// isWorseThan reports whether a sighting is news to those who were told a row, which may be nil.
func (s sighting) isWorseThan(row *api.Problem) bool {
	if row == nil || s.Severity > severityOf(row) {
		return true
	}
	return row.Caused && !s.isCaused // its node has recovered and it hasn't, so it needs an alarm of its own
}

// countsTowardNotice reports whether the time for which a problem shows like this brings it closer to being raised.
func (s sighting) countsTowardNotice() bool {
	if s.isSilent {
		return false
	}
	// A planned problem has its own, longer wait, which Watch.raise measures from firstSeen. The exception is a task
	// that doesn't listen on its port. Its program may only be slow to start, so its finding is planned until a client
	// fails. It should then be raised without another full wait.
	return !s.Planned || s.Code == CodeNotListening
}

// trackedProblem is what a Watch remembers of a problem from one examination to the next.
type trackedProblem struct {
	sighting        // the latest
	wasRaised  bool // it has a row, or has had one
	firstSeen  time.Time
	lastSeen   time.Time
	unreported time.Duration // how long it has been there without a row, or worse than its row says
	endDelay   time.Duration // how long it has to be gone to end; this grows if it flaps
}

// update records that a problem is there now. row is its open row or nil, and previous is the time of the examination
// before this one.
func (t *trackedProblem) update(current sighting, row *api.Problem, previous, now time.Time) {
	if t.lastSeen.Before(previous) { // it was gone, and has come back
		gap := now.Sub(t.lastSeen)
		// This reads t.unreported and the previous sighting, so it comes before both are changed.
		if t.isFlapping(current, gap) {
			t.endDelay = min(max(t.endDelay, 2*gap), maxEndDelay) // so that the next such gap doesn't end it
		}
		if gap > maxGap { // across a shorter gap, the times add up
			t.restart(now)
		}
	}
	if !current.isWorseThan(row) {
		t.unreported = 0
	} else if current.countsTowardNotice() {
		t.unreported += now.Sub(previous)
	}
	t.sighting = current
	t.lastSeen = now
}

// isFlapping reports whether the return of a problem after a gap is a sign that it comes and goes.
func (t *trackedProblem) isFlapping(current sighting, gap time.Duration) bool {
	previous := t.sighting
	if previous.Code != current.Code {
		return false // it is another problem with the same row
	}
	if previous.Planned || current.Planned {
		return false // one of the two is expected, as while a service starts
	}
	if t.wasRaised {
		return true
	}
	// It was never raised, so it only counts as flapping if it was well on its way. Otherwise a moment of trouble would
	// delay the end of a later problem.
	return gap <= maxGap && t.unreported >= Notice/2
}

// restart lets the time for which a problem has lasted count from 0 again.
func (t *trackedProblem) restart(now time.Time) {
	t.firstSeen = now
	t.unreported = 0
}
