package symptom

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/traffic"
)

// monitorRetention is how long a service's long polls and hangs are remembered after its last trouble.
const monitorRetention = 7 * 24 * time.Hour

// monitor follows the requests to one service.
type monitor struct {
	traffic.Monitor
	troubledAt time.Time
}

// judgeRequests replaces the outages with the ones that the proxy's records show now.
func (w *Watch) judgeRequests(troubled []*api.TaskTraffic, now time.Time) {
	records := map[string][]*api.TaskTraffic{}
	for _, task := range troubled {
		records[task.Service] = append(records[task.Service], task)
		if w.monitors[task.Service] == nil {
			w.monitors[task.Service] = &monitor{}
		}
		w.monitors[task.Service].troubledAt = now
	}
	w.outages = nil
	w.judgedAt = now
	for service, m := range w.monitors {
		for _, o := range m.Next(versionsOf(records[service], now), now) {
			w.outages = append(w.outages, &api.Symptom{
				Kind: api.SymptomRequestsFailing, Service: service, Version: o.Version, Task: o.Task,
				Count: uint64(o.Failures()), Requests: uint64(o.Decided()),
				LastFailure: lastFailure(o, records[service]), LastFailureAt: timestamppb.New(o.LastFailureAt),
			})
		}
		if now.Sub(m.troubledAt) > monitorRetention {
			delete(w.monitors, service)
		}
	}
}

func versionsOf(records []*api.TaskTraffic, now time.Time) map[string]traffic.Version {
	versions := map[string]traffic.Version{}
	for _, task := range records {
		if versions[task.Version] == nil {
			versions[task.Version] = traffic.Version{}
		}
		versions[task.Version].Add(task, now)
	}
	return versions
}

// lastFailure returns why the latest request of an outage has failed.
func lastFailure(o traffic.Outage, records []*api.TaskTraffic) (why string) {
	isOnlyHanging := o.Hanging == o.Failures() // the proxy only has a reason once a request has ended
	youngest := int64(math.MaxInt64)
	for _, task := range records {
		isAffected := task.Version == o.Version && (o.Task == "" || o.Task == task.Task)
		for _, s := range task.Seconds {
			if !isAffected || s.AgeMs >= youngest {
				continue
			}
			if isOnlyHanging && s.Open > 0 && s.AgeMs >= traffic.HangTime.Milliseconds() {
				youngest = s.AgeMs
				why = fmt.Sprintf("task %q did not respond within %s", task.Task, traffic.HangTime)
			} else if !isOnlyHanging && s.Failed+s.Abandoned > 0 {
				youngest = s.AgeMs
				why = task.LastFailure
			}
		}
	}
	return why
}

// countUnreached follows the requests and connections that have reached no task since the last sample. One is enough
// for a symptom, because the proxy has long tried all tasks for it.
func (w *Watch) countUnreached(totals *api.TotalsResponse, now time.Time) {
	before := map[key]*api.ServiceTraffic{}
	for _, t := range w.last.Traffic.Services {
		before[key{api.SymptomRequestsFailing, t.Service, t.Version}] = t
	}
	for _, current := range totals.Services {
		k := key{api.SymptomRequestsFailing, current.Service, current.Version}
		w.countUnreachedOf(k, before[k], current, now)
	}
}

// countUnreachedOf adds the requests to one version of a service between two samples. previous may be nil.
func (w *Watch) countUnreachedOf(k key, previous, current *api.ServiceTraffic, now time.Time) {
	if current.Requests < previous.GetRequests() || current.Failed < previous.GetFailed() {
		previous = nil // a new proxy counts from 0
	}
	// Failed counts what clients have seen. Failures would also count the attempts that a retry has made up for.
	requests := traffic.Tally{
		Failed: int(current.Failed - previous.GetFailed()),
		Served: int(current.Served() - min(previous.Served(), current.Served())),
	}
	if requests.IsMostlyServed() {
		delete(w.runs, k)
		return
	}
	reachedNoTask := current.Unreached > previous.GetUnreached()
	if w.runs[k] == nil && reachedNoTask && requests.IsMostlyFailing() {
		w.runs[k] = &run{symptom: &api.Symptom{Kind: k.kind, Service: k.service, Version: k.of}}
	}
	r := w.runs[k]
	if r == nil || requests.Failed == 0 {
		return
	}
	r.symptom.Count += uint64(requests.Failed)
	r.symptom.Requests += uint64(requests.Decided())
	r.symptom.LastFailure = current.LastFailure
	r.symptom.LastFailureAt = timestamppb.New(now)
	if reachedNoTask { // other failures may be long polls, which must not prolong it
		r.last = now
	}
}
