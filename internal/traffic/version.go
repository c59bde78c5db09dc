package traffic

import (
	"maps"
	"slices"
	"time"

	"orch/engine/api"
)

// Version is the requests to one version of a service, by the id of their task.
type Version map[string]Timeline

// unknownTask has the requests from proxies that are too old to count by task.
const unknownTask = ""

// VersionOf returns the requests that some nodes have counted just now, for a query with a window and by_task.
func VersionOf(counts []*api.TrafficCount, window time.Duration, now time.Time) Version {
	v := Version{}
	for _, count := range counts {
		for _, task := range count.GetTasks() {
			v.Add(task, now)
		}
		if len(count.GetTasks()) == 0 && count.GetRequests()+count.GetAbandoned() > 0 {
			v[unknownTask] = append(v[unknownTask], Moment{now.Add(-window), tallyOfSums(count)})
		}
	}
	return v
}

func tallyOfSums(count *api.TrafficCount) Tally {
	failed := min(count.Failures, count.Requests) // a response that began before the window may break off within it
	return Tally{Served: int(count.Requests - failed), Failed: int(failed), Abandoned: int(count.Abandoned)}
}

// Add adds what a proxy has reported just now.
func (v Version) Add(task *api.TaskTraffic, now time.Time) {
	moments := make(Timeline, len(task.Seconds))
	for i, second := range task.Seconds {
		moments[i] = momentOf(second, now)
	}
	v[task.Task] = merge(v[task.Task], moments)
}

func momentOf(s *api.TrafficSecond, now time.Time) Moment {
	age := time.Duration(s.AgeMs) * time.Millisecond
	tally := Tally{
		Served: int(s.Served), Slow: int(s.Slow), Failed: int(s.Failed), Refused: int(s.Refused),
		Abandoned: int(s.Abandoned),
	}
	waited := age - time.Second // at least, as a request may have begun at the end of its second
	switch {
	case waited >= HangTime:
		tally.Hanging = int(s.Open)
	case waited >= time.Second:
		tally.Waiting = int(s.Open)
	default:
		tally.Fresh = int(s.Open)
	}
	return Moment{now.Add(-age), tally}
}

// Timeline returns the requests to all tasks.
func (v Version) Timeline() Timeline { return merge(slices.Collect(maps.Values(v))...) }

// Since returns the requests since a time. It shares them with v.
func (v Version) Since(at time.Time) Version {
	later := make(Version, len(v))
	for task, moments := range v {
		later[task] = moments.Since(at)
	}
	return later
}

// ExcuseUnreachable removes the requests that a task has left unanswered up to a time at which its node was silent.
// They say nothing about its version. Its responses still do, as the task may well run while its agent doesn't.
func (v Version) ExcuseUnreachable(task string, silentAt time.Time) {
	for i, m := range v[task] {
		if !m.At.After(silentAt) {
			v[task][i].Tally = Tally{Served: m.Served, Slow: m.Slow, Failed: m.Failed}
		}
	}
}
