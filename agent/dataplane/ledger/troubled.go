package ledger

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/traffic"
)

// These limit the seconds that Troubled returns, summed over tasks. Each task may add one more.
const (
	maxTroubledSeconds   = 32 * maxTasks
	maxSecondsPerService = 8 * maxSeconds
)

// Troubled returns the latest requests to all tasks of the services that may have an outage, for a traffic.Monitor.
func (l *Ledger) Troubled(now time.Time) (all []*api.TaskTraffic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sinceEpoch := now.Sub(l.epoch)
	services := l.troubledServices(sinceEpoch)
	for _, tasks := range services {
		first := l.startOfLatest(tasks, min(maxSecondsPerService, maxTroubledSeconds/len(services)))
		for _, task := range tasks {
			r := l.records[task]
			if seconds := r.seconds[r.indexOf(first):]; len(seconds) > 0 {
				all = append(all, &api.TaskTraffic{
					Service: task.Service, Version: task.Version, Task: task.ID, LastFailure: r.lastFailure,
					Seconds: reportSeconds(seconds, sinceEpoch),
				})
			}
		}
	}
	slices.SortFunc(all, func(a, b *api.TaskTraffic) int { return cmp.Compare(a.Task, b.Task) })
	return all
}

// troubledServices returns all tasks of the services that have a troubled one, by service.
func (l *Ledger) troubledServices(sinceEpoch time.Duration) map[string][]Task {
	services := map[string][]Task{}
	for task, r := range l.records {
		if r.isTroubled(sinceEpoch) {
			services[task.Service] = nil
		}
	}
	for task := range l.records {
		if tasks, isTroubled := services[task.Service]; isTroubled {
			services[task.Service] = append(tasks, task)
		}
	}
	return services
}

// isTroubled reports whether a request hangs, or has failed so recently that an outage may still last.
func (r *record) isTroubled(sinceEpoch time.Duration) bool {
	// A quiet task's last failure may be long ago, and still be one of its latest requests.
	latest := r.seconds[max(0, len(r.seconds)-traffic.Telling):]
	recent := traffic.QuietTime
	for i := 1; i < len(latest); i++ {
		recent = max(recent, traffic.QuietTimeFor(time.Duration(latest[i].number-latest[i-1].number)*time.Second))
	}
	for _, s := range slices.Backward(r.seconds) {
		age := sinceEpoch - time.Duration(s.number)*time.Second
		if s.counts[open] > 0 && age >= traffic.HangTime {
			return true
		}
		if s.counts[Failed]+s.counts[Abandoned] > 0 && age <= recent {
			return true
		}
	}
	return false
}

// startOfLatest returns the number of the second from which the records of some tasks have n seconds together.
func (l *Ledger) startOfLatest(tasks []Task, n int) int32 {
	var numbers []int32
	for _, task := range tasks {
		for _, s := range l.records[task].seconds {
			numbers = append(numbers, s.number)
		}
	}
	if len(numbers) <= n {
		return 0
	}
	slices.Sort(numbers)
	return numbers[len(numbers)-n]
}
