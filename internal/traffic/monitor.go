package traffic

import (
	"maps"
	"slices"
	"time"

	"orch/internal/span"
)

// Monitor follows the requests to one service through one proxy, and finds its outages. Unlike Judge, it asks whether
// clients fail, not whether a release is to blame, so an old version's errors excuse nothing. The zero value is ready.
//
// Each call examines every version, and then the tasks of the versions that have no outage. Take these requests, a
// minute apart, where s was served, F has failed and ? is still open:
//
//	s s s F s s s s F F F F F F F F F F ? F
//
// They are judged in these steps:
//
//  1. Requests from the first open one onward are left for a later call.
//  2. Each end of the rest in which most have failed is a streak, such as the last five or ten (streak.go).
//  3. The longest streak that chance, bursts and long polls don't explain starts an outage (inquiry.go). What came
//     before it shows what is usual. Here, five failures could be chance, but ten can't.
//  4. Later calls only ask whether the outage is over, because requests succeed or have stopped (outage.go).
type Monitor struct {
	ongoing map[subject]episode
	endedAt map[subject]time.Time // of each subject's last outage
	polls   usualPolls
}

// subject is a version, or one of its tasks.
type subject struct{ version, task string }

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
	m.polls.learn(timelines, now)
	for name, tasks := range versions {
		q := inquiry{subject: subject{version: name}, history: history, tasks: tasks, polls: &m.polls, now: now}
		q.requests, q.settledAt = timelines[name].settled(now)
		all = append(all, m.followVersion(q)...)
	}
	return all
}

// followVersion returns the outage of a version, or else those of its tasks.
func (m *Monitor) followVersion(ofVersion inquiry) (all []Outage) {
	if outage, isFailing := m.follow(ofVersion); isFailing {
		return []Outage{outage}
	}
	for _, task := range slices.Sorted(maps.Keys(ofVersion.tasks)) {
		q := ofVersion
		q.task = task
		q.requests, q.settledAt = q.tasks[task].settled(q.now)
		e, wasFailing := m.ongoing[q.subject]
		if outage, isFailing := m.follow(q); isFailing {
			all = append(all, outage)
			continue
		}
		// If only some kinds of requests fail, and clients send them in step with the turns of the tasks, one task
		// gets them all until the turns shift. Its recovery then shows that the outage is the whole version's.
		if wasFailing && q.haveFailuresMoved(e) {
			m.ongoing[ofVersion.subject] = e
			if outage, isFailing := m.follow(ofVersion); isFailing {
				return []Outage{outage}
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

// follow starts, continues or ends the outage of a subject, and returns it while it lasts.
func (m *Monitor) follow(q inquiry) (Outage, bool) {
	e, isFailing := m.ongoing[q.subject]
	if !isFailing {
		e, isFailing = q.findOutage(m.endedAt[q.subject])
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
			m.polls.lastHangAt = time.Time{} // requests are answered late while new ones wait, so they were long polls
		}
		return Outage{}, false
	}
	m.ongoing[q.subject] = e
	if e.countsStalls {
		unsettledUntil := requests[len(requests)-1].At.Add(HangTime + burstTime)
		m.polls.lastHangAt = span.Later(m.polls.lastHangAt, unsettledUntil)
	}
	return Outage{Version: q.version, Task: q.task, Tally: sum, LastFailureAt: requests.lastFailureAt(q.now)}, true
}
