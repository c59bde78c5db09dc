package traffic

import (
	"maps"
	"slices"
	"time"
)

// inquiry is what is needed to find an outage of a subject.
type inquiry struct {
	subject
	requests  Timeline
	history   Timeline // the requests to the whole service
	tasks     Version  // the requests to the subject's version
	polls     *usualPolls
	settledAt time.Time // later requests are left out
	now       time.Time
}

// findOutage looks for a new outage, first by errors alone, and then by errors and stalls together.
func (q inquiry) findOutage(lastEndedAt time.Time) (episode, bool) {
	if q.task != "" && q.requests.last(1).Sum().Failures() == 0 {
		return episode{}, false // this saves the work for a task that serves
	}
	for _, e := range []episode{{countsStalls: false}, {countsStalls: true}} {
		requests := e.counted(q.requests)
		if requests.Since(lastEndedAt).Sum().Failures() < minFailures {
			continue // one stray failure doesn't bring an outage back
		}
		s, isFound := q.longestOutage(e, requests.streaks())
		if !isFound {
			continue
		}
		e.mayHavePolls = e.countsStalls && !q.hasHadNoPolls(s)
		earlier := s.earlier.Sum()
		e.wasReliable = share(earlier.Failures(), earlier.Decided()) < reliableShare
		if !e.isOver(s.requests, q.now) {
			e.since = s.requests[0].middle()
			return e, true
		}
	}
	return episode{}, false
}

// haveFailuresMoved reports whether the other tasks of a version have been failing since a task's last failure.
func (q inquiry) haveFailuresMoved(e episode) bool {
	lastFailureAt := e.counted(q.requests).lastFailureAt(q.now)
	siblings := maps.Clone(q.tasks)
	delete(siblings, q.task)
	return e.failsTooOften(e.counted(siblings.Timeline().Since(lastFailureAt)).Sum())
}

// longestOutage returns the longest streak that is an outage. It shows best how many requests succeed even then.
func (q inquiry) longestOutage(e episode, streaks []streak) (streak, bool) {
	if len(streaks) == 0 {
		return streak{}, false
	}
	history := e.counted(q.history)
	for _, s := range slices.Backward(streaks) {
		if e.countsStalls && q.mayBeLongPolls(s) {
			continue
		}
		if q.task != "" && !q.hasServingSibling(e, s) {
			continue // nothing points to this task rather than its version
		}
		s.earlier = history.Before(s.requests[0].middle())
		if s.isOutage(q.settledAt) {
			return s, true
		}
	}
	return streak{}, false
}

// mayBeLongPolls reports whether a streak's stalls may be harmless.
func (q inquiry) mayBeLongPolls(s streak) bool {
	if !s.sum.isFailingNearlyAll() {
		return !q.hasHadNoPolls(s) // polls can be the majority of a working service's requests
	}
	if q.task != "" {
		return q.polls.ofOneTask(q.tasks).explains(s)
	}
	// A service that answers nothing because all its clients have left isn't overdue.
	return q.polls.ofVersion(s.requests.lastFailureAt(q.now)).explains(s)
}

// hasHadNoPolls reports whether the subject has served many requests before a streak, and hardly any long polls.
func (q inquiry) hasHadNoPolls(s streak) bool {
	const manyRequests, fewPolls = 100, 0.02
	// Not every start is tried for a streak, so the trouble may have begun somewhat before it.
	slack := s.requests.duration()/4 + time.Second
	earlier := q.requests.Before(s.requests[0].At.Add(-slack)).Sum()
	return earlier.Served >= manyRequests && share(earlier.polls(), earlier.Decided()) < fewPolls
}

// hasServingSibling reports whether a task's streak makes it broken in comparison with a task that still serves.
func (q inquiry) hasServingSibling(e episode, s streak) bool {
	if !s.sum.isFailingNearlyAll() {
		return false
	}
	for sibling, requests := range q.tasks {
		if sibling == q.task || !requests.last(1).Sum().IsMostlyServed() {
			continue
		}
		pair := Version{q.task: s.requests, sibling: e.counted(requests.Since(s.requests[0].At))}
		if slices.Contains(pair.BrokenTasks(), q.task) {
			return true
		}
	}
	return false
}
