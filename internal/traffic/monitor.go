package traffic

import (
	"maps"
	"slices"
	"time"

	"orch/internal/span"
)

// Monitor follows the requests to one service through one proxy, and finds its outages. Unlike Judge, it asks whether
// clients fail, not whether a release is to blame, so an old version's errors excuse nothing. The zero value is ready.
type Monitor struct {
	ongoing map[subject]episode
	endedAt map[subject]time.Time

	// The rate of long polls is remembered, because a night of them pushes all served requests out of the record.
	polls      pollRate
	pollsUntil time.Time // the end of the requests that the rate comes from
	lastHangAt time.Time // stalls up to this time were an outage, so they aren't taken for long polls
}

// subject is a version, or one of its tasks.
type subject struct{ version, task string }

// inquiry is what is needed to find an outage of a subject.
type inquiry struct {
	subject
	requests  Timeline
	history   Timeline  // the requests to the whole service
	tasks     Version   // the requests to the subject's version
	settledAt time.Time // later requests are left out
	now       time.Time
}

// Next returns the current outages in no particular order, given the record of each of the service's versions.
func (m *Monitor) Next(versions map[string]Version, now time.Time) (all []Outage) {
	if m.ongoing == nil {
		m.ongoing = map[subject]episode{}
		m.endedAt = map[subject]time.Time{}
	}
	maps.DeleteFunc(m.ongoing, func(s subject, _ episode) bool { return !s.isIn(versions) })
	maps.DeleteFunc(m.endedAt, func(s subject, _ time.Time) bool { return !s.isIn(versions) })
	timelines := map[string]Timeline{}
	for name, tasks := range versions {
		timelines[name] = tasks.Timeline()
	}
	history := merge(slices.Collect(maps.Values(timelines))...)
	m.learnPolls(timelines, now)
	for name, tasks := range versions {
		q := inquiry{subject: subject{version: name}, history: history, tasks: tasks, now: now}
		q.requests, q.settledAt = timelines[name].settled(now)
		if outage, isFailing := m.follow(q); isFailing {
			all = append(all, outage)
			continue
		}
		for task, requests := range tasks {
			if task == unknownTask {
				continue
			}
			q.task = task
			q.requests, q.settledAt = requests.settled(now)
			if outage, isFailing := m.follow(q); isFailing {
				all = append(all, outage)
			}
		}
	}
	return all
}

func (s subject) isIn(versions map[string]Version) bool {
	if s.task == "" {
		return versions[s.version] != nil
	}
	return versions[s.version][s.task] != nil
}

// settled returns the moments before the first undecided request, and when they end. Later ones would mislead, because
// errors are often faster than successes, and successes are always faster than hangs.
func (l Timeline) settled(now time.Time) (Timeline, time.Time) {
	for _, m := range l {
		if m.Requests() > m.Decided() {
			return l.Before(m.middle()), m.At
		}
	}
	return l, now
}

// learnPolls updates the rate of long polls, from the stalls that a version has had before one of its own successes, or
// before the newest version began.
func (m *Monitor) learnPolls(versions map[string]Timeline, now time.Time) {
	var newestSince time.Time
	for _, requests := range versions {
		if len(requests) > 0 {
			newestSince = span.Later(newestSince, requests[0].At)
		}
	}
	var usual Timeline
	for _, requests := range versions {
		// The latest stalls may start a hang that spares a few requests. It must be found before it seems usual.
		requests = requests.Since(m.lastHangAt).Before(now.Add(-pollTime))
		end := max(len(requests.untilLastSuccess()), requests.indexOf(newestSince))
		usual = merge(usual, requests[:end])
	}
	if rate := pollRateOf(usual); rate > 0 && usual[len(usual)-1].At.After(m.pollsUntil) {
		m.polls = rate
		m.pollsUntil = usual[len(usual)-1].middle()
	}
}

// follow starts, continues or ends the outage of a subject, and returns it while it lasts.
func (m *Monitor) follow(q inquiry) (Outage, bool) {
	e, isFailing := m.ongoing[q.subject]
	if !isFailing {
		e, isFailing = m.findStart(q)
	}
	if !isFailing {
		return Outage{}, false
	}
	requests := e.counted(q.requests.Since(e.since))
	sum := requests.Sum()
	if e.isOver(requests, q.now) {
		delete(m.ongoing, q.subject)
		if sum.successes() > 0 { // otherwise the next failure continues it
			m.endedAt[q.subject] = q.settledAt
		}
		if sum.Slow > 0 && q.requests.last(Telling).Sum().Hanging > 0 {
			m.lastHangAt = time.Time{} // requests are answered late while new ones wait, so they were long polls
		}
		return Outage{}, false
	}
	m.ongoing[q.subject] = e
	if e.countsStalls {
		unsettledUntil := requests[len(requests)-1].At.Add(HangTime + burstTime)
		m.lastHangAt = span.Later(m.lastHangAt, unsettledUntil)
	}
	return Outage{Version: q.version, Task: q.task, Tally: sum, LastFailureAt: requests.lastFailureAt(q.now)}, true
}

// findStart looks for a new outage, first by errors alone, and then by errors and stalls together.
func (m *Monitor) findStart(q inquiry) (episode, bool) {
	for _, e := range []episode{{countsStalls: false}, {countsStalls: true}} {
		if !e.counted(q.requests.last(1)).Sum().IsMostlyFailing() && q.task != "" {
			continue // this saves the work for a task that serves
		}
		requests := e.counted(q.requests)
		if requests.Since(m.endedAt[q.subject]).Sum().Failures() < minFailures {
			continue // one stray failure doesn't bring an outage back
		}
		streaks := requests.streaks()
		if len(streaks) == 0 {
			continue
		}
		var history Timeline
		polls := m.pollsOf(q)
		// The longest streak shows best how many requests succeed even during the outage.
		for _, s := range slices.Backward(streaks) {
			if e.countsStalls && (!s.sum.isFailingNearlyAll() || polls.explains(s)) {
				continue
			}
			if q.task != "" && !q.hasServingSibling(e, s) {
				continue
			}
			if history == nil {
				history = e.counted(q.history)
			}
			s.earlier = history.Before(s.requests[0].middle())
			if !s.isOutage(q.settledAt) {
				continue
			}
			if e.isOver(s.requests, q.now) {
				break
			}
			e.since = s.requests[0].middle()
			return e, true
		}
	}
	return episode{}, false
}

// pollsOf returns the usual rate of a subject's long polls.
func (m *Monitor) pollsOf(q inquiry) (rate pollRate) {
	if q.task == "" {
		return m.polls
	}
	// A task that hangs while the others serve raises the service's rate, so each task has to show its own.
	for _, requests := range q.tasks {
		rate = max(rate, pollRateOf(requests.Since(m.lastHangAt).untilLastSuccess()))
	}
	return rate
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
