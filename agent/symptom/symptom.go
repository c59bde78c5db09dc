// Package symptom turns what a node's kernel and proxy count into symptoms: things that go wrong while tasks look
// healthy. The node reports them with its facts, so they change seldom. The package is pure.
package symptom

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/usage"
	"orch/engine/api"
	"orch/internal/traffic"
)

const (
	// Interval is the time between two samples.
	Interval = 5 * time.Second
	// quietTime is how long a symptom outlasts the last failure, unless something shows that it is over.
	quietTime = traffic.QuietTime
	// refreshInterval is how often the counts of the same symptoms are updated. Each update is an entry in the log.
	refreshInterval = 20 * time.Second
)

// Sample is what a node knows at one time.
type Sample struct {
	Tasks   map[string]Task     // by id
	Traffic *api.TotalsResponse // nil: the proxy didn't respond
	Current []*api.Symptom      // the ports that refuse connections, the warnings of checks, and close limits
	// Addresses has the published ports and routes through which clients can reach a task, by service.
	Addresses map[string][]string
}

// Task is the condition of a task that runs.
type Task struct {
	usage.Condition
	StartedAt time.Time
}

// Watch follows the samples of one node. The zero value is ready.
type Watch struct {
	last        Sample
	runs        map[key]*run
	reported    []*api.Symptom
	refreshedAt time.Time

	monitors map[string]*monitor // by service
	outages  []*api.Symptom      // what they found at judgedAt
	judgedAt time.Time

	habits map[string]*habits // by service
}

// key identifies a symptom. The field of is the id of its task or, for failing requests, the service's version.
type key struct{ kind, service, of string }

// run is a series of failures that a counter shows.
type run struct {
	symptom *api.Symptom
	last    time.Time
}

// Next adds a sample, and returns the symptoms to report. The caller must not modify either.
func (w *Watch) Next(s Sample, now time.Time) []*api.Symptom {
	if w.runs == nil {
		w.runs = map[key]*run{}
		w.monitors = map[string]*monitor{}
		w.habits = map[string]*habits{}
	}
	all := slices.Clone(s.Current)
	for id, current := range s.Tasks {
		previous, isKnown := w.last.Tasks[id]
		if !isKnown && now.Sub(current.StartedAt) > 2*Interval {
			continue // the agent has just started, and the counters may have run for weeks
		}
		w.count(api.SymptomOutOfMemory, id, previous.Killed, current.Killed, now)
		w.count(api.SymptomOutOfPids, id, previous.Refused, current.Refused, now)
		if previous.Paused && current.Paused { // a short pause is no symptom
			all = append(all, OfTask(api.SymptomPaused, id))
		}
	}
	if s.Traffic != nil {
		w.judgeRequests(s.Traffic.Troubled, now)
	} else if now.Sub(w.judgedAt) > quietTime {
		w.outages = nil
		clear(w.habits)
	}
	// Without a response from the proxy, the old counters stay as the baseline, so the next sample covers the gap.
	if s.Traffic == nil {
		s.Traffic = w.last.Traffic
	} else if w.last.Traffic != nil {
		w.countUnreached(s.Traffic, now)
		w.followHabits(s, now)
	}
	w.last = s
	maps.DeleteFunc(w.runs, func(_ key, r *run) bool {
		_, isRunning := s.Tasks[r.symptom.Task]
		hasTaskEnded := r.symptom.Task != "" && !isRunning
		return hasTaskEnded || now.Sub(r.last) > quietTime
	})
	for _, r := range w.runs {
		all = append(all, r.symptom)
	}
	for _, outage := range w.outages {
		if w.runs[key{outage.Kind, outage.Service, outage.Version}] == nil { // or else its requests would count twice
			all = append(all, outage)
		}
	}
	for service, h := range w.habits {
		all = append(all, h.symptoms(service)...)
	}
	slices.SortFunc(all, compare)
	if slices.CompareFunc(all, w.reported, compare) != 0 || now.Sub(w.refreshedAt) >= refreshInterval {
		w.reported = w.dated(all, now)
		w.refreshedAt = now
	}
	return w.reported
}

// dated returns copies of symptoms with their start. A symptom keeps its start for as long as it is reported, so that
// the time alone never changes the node's facts.
func (w *Watch) dated(all []*api.Symptom, now time.Time) (copies []*api.Symptom) {
	for _, s := range all {
		s = proto.CloneOf(s)
		if s.Since == nil {
			s.Since = timestamppb.New(now)
		}
		if i, isKnown := slices.BinarySearchFunc(w.reported, s, compareIdentity); isKnown {
			s.Since = w.reported[i].Since
			// The proxy reports ages, so the time of the same failure differs a little from sample to sample.
			if at := w.reported[i].LastFailureAt; s.LastFailureAt.AsTime().Sub(at.AsTime()).Abs() < time.Second {
				s.LastFailureAt = at
			}
		}
		copies = append(copies, s)
	}
	return copies
}

// compare orders symptoms, without regard to their counts.
func compare(a, b *api.Symptom) int {
	return cmp.Or(compareIdentity(a, b), slices.Compare(a.Listening, b.Listening))
}

// compareIdentity orders symptoms by the fields that stay the same while one lasts.
func compareIdentity(a, b *api.Symptom) int {
	return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Task, b.Task),
		cmp.Compare(a.Version, b.Version), cmp.Compare(a.Port, b.Port),
		cmp.Compare(a.Limit.GetResource(), b.Limit.GetResource()), cmp.Compare(a.Limit.GetOf(), b.Limit.GetOf()))
}

// OfTask returns a symptom of a task, given by id.
func OfTask(kind, id string) *api.Symptom {
	service, _, _ := strings.Cut(id, ".") // "shop/web.1#3"
	return &api.Symptom{Kind: kind, Service: service, Task: id}
}

// count adds the rise of one of a task's counters.
func (w *Watch) count(kind, task string, previous, current uint64, now time.Time) {
	if current <= previous { // it falls when a sidecar is restarted
		return
	}
	k := key{kind: kind, of: task}
	r := w.runs[k]
	if r == nil {
		r = &run{symptom: OfTask(kind, task)}
		w.runs[k] = r
	}
	r.symptom.Count += current - previous
	r.last = now
}
