package ledger

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
)

// baselineRequests is how many requests from before its window a report has, if there were that many.
const baselineRequests = 1000

// Report returns the requests to the tasks of a version that began within a window, and a baseline of earlier ones.
func (l *Ledger) Report(service, version string, window time.Duration, now time.Time) (all []*api.TaskTraffic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	records := map[Task]*record{}
	for task, r := range l.records {
		if task.Service == service && task.Version == version {
			records[task] = r
		}
	}
	first := startOfBaseline(records, int32((now.Sub(l.epoch)-window)/time.Second))
	for task, r := range records {
		if seconds := r.seconds[r.indexOf(first):]; len(seconds) > 0 {
			all = append(all, &api.TaskTraffic{
				Service: task.Service, Version: task.Version, Task: task.ID, LastFailure: r.lastFailure,
				Seconds: reportSeconds(seconds, now.Sub(l.epoch)),
			})
		}
	}
	slices.SortFunc(all, func(a, b *api.TaskTraffic) int { return cmp.Compare(a.Task, b.Task) })
	return all
}

// startOfBaseline returns the second from which some tasks have had baselineRequests before another second. It is the
// same for all of them, so that a task which ended long ago doesn't weigh as much as the current ones.
func startOfBaseline(records map[Task]*record, end int32) int32 {
	var earlier []second
	for _, r := range records {
		earlier = append(earlier, r.seconds[:r.indexOf(end)]...)
	}
	slices.SortFunc(earlier, func(a, b second) int { return cmp.Compare(a.number, b.number) })
	requests := uint32(0)
	for _, s := range slices.Backward(earlier) {
		for _, n := range s.counts[:Withdrawn] {
			requests += n
		}
		if requests >= baselineRequests {
			return s.number
		}
	}
	return 0
}

// indexOf returns the index of the first second that isn't before a number.
func (r *record) indexOf(number int32) int {
	i, _ := slices.BinarySearchFunc(r.seconds, number, func(s second, n int32) int { return cmp.Compare(s.number, n) })
	return i
}

func reportSeconds(seconds []second, sinceEpoch time.Duration) []*api.TrafficSecond {
	all := make([]*api.TrafficSecond, len(seconds))
	for i, s := range seconds {
		age := sinceEpoch - time.Duration(s.number)*time.Second
		all[i] = &api.TrafficSecond{
			AgeMs: age.Milliseconds(), Open: s.counts[open], Served: s.counts[Served], Slow: s.counts[slow],
			Failed: s.counts[Failed], Refused: s.counts[Refused], Abandoned: s.counts[Abandoned],
		}
	}
	return all
}
