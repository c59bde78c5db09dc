package problem

import (
	"time"

	"orch/engine/api"
)

// trackedAcknowledgement is what a Watch remembers of an acknowledgement from one examination to the next.
type trackedAcknowledgement struct {
	lastSeen  time.Time // when its problem was last found
	hasLapsed bool      // it stays tracked until the log takes its deletion
}

// Lapsed returns the acknowledgements to delete: those that have expired, and those whose problem has changed or ended.
// A problem that is still there is then raised like a new one.
//
// Call it after Next, with the same findings and the resulting rows of all problems. The acknowledgements must have
// been stored before that examination.
func (w *Watch) Lapsed(
	stored []*api.Acknowledgement, found []Finding, problems []*api.Problem, now time.Time,
) (lapsed []*api.Acknowledgement) {
	present := map[string]Finding{}
	for _, f := range Unfold(found) {
		present[f.acknowledgementID()] = f
	}
	rows := map[string]*api.Problem{}
	for _, row := range problems {
		rows[row.Id] = row
	}
	previous := w.acknowledged
	w.acknowledged = map[string]trackedAcknowledgement{}
	for _, a := range stored {
		f, isPresent := present[a.Id]
		t, isKnown := previous[a.Id]
		if isPresent || !isKnown { // a new leader needs some time to find each problem again
			t.lastSeen = now
		}
		hasChanged := isPresent && f.Acknowledgement == nil
		isOver := !isPresent && hasEnded(rows[problemID(a)], now.Sub(t.lastSeen))
		hasLapsed := hasChanged || isOver || HasExpired(a, now)
		if hasLapsed && !t.hasLapsed && !isOver {
			w.raiseAgain(problemID(a), now)
		}
		// An expired row silences nothing, and is all that would tell a new leader of a reminder that is still due.
		awaitsReminder := HasExpired(a, now) && !isOver && w.isDueAgain(problemID(a))
		if hasLapsed && !awaitsReminder {
			lapsed = append(lapsed, a)
		}
		t.hasLapsed = hasLapsed
		w.acknowledged[a.Id] = t
	}
	return lapsed[:min(len(lapsed), maxChanges)]
}

// hasEnded reports whether a problem that is gone for now has ended. row is nil if it was never raised.
func hasEnded(row *api.Problem, goneFor time.Duration) bool {
	if row == nil {
		return goneFor >= Notice
	}
	return row.Ended // which takes longer if it flaps
}

func (w *Watch) isDueAgain(id string) bool { return w.tracked[id] != nil && w.tracked[id].isDueAgain }

// raiseAgain lets a problem count as new from now on.
func (w *Watch) raiseAgain(id string, now time.Time) {
	if t := w.tracked[id]; t != nil { // some findings never become events
		t.isDueAgain = true
		t.restart(now)
	}
}
