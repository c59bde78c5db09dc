package symptom

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"orch/agent/usage"
	"orch/engine/api"
)

const (
	// LimitSamples is how many samples pass between two readings of the kernel's limits.
	LimitSamples = 3
	// limitTime is how long a use has to be near its limit before that is reported, and how long a report outlasts
	// what has caused it. It is a little less than two readings apart.
	limitTime = 2*LimitSamples*Interval - time.Second
)

// Limits follows the gauges of a node and its tasks. The zero value is ready.
//
// A limit is near once 90% of it have been in use for a while, and until the use falls below the 80% from which on
// there is a gauge. It is reached as soon as next to nothing is left, and until the use falls below 90%. So a use that
// hovers around a threshold doesn't keep changing the node's facts.
type Limits struct {
	levels map[limitKey]*level
}

type limitKey struct{ task, resource, of string }

// level is how close a use has been to its limit.
type level struct {
	max       uint64
	highSince time.Time // since when it has been at 90%; zero: it isn't
	nearAt    time.Time // when it last counted as near
	reachedAt time.Time // when it last counted as reached
}

func (l *level) isNear(now time.Time) bool    { return now.Sub(l.nearAt) < limitTime }
func (l *level) isReached(now time.Time) bool { return now.Sub(l.reachedAt) < limitTime }

func (l *level) add(g usage.Gauge, now time.Time) {
	l.max = g.Max
	free := g.Max - min(g.Used, g.Max)
	// A program that fails for lack of something often gives back the little that it had got.
	isUsedUp := free <= max(g.Max/50, 1)
	isHigh := isUsedUp || free <= g.Max/10
	if g.Resource == api.LimitCPUQuota {
		isUsedUp = false // work only has to wait, as it does during many a start, so just a lasting use counts
	}
	if !isHigh {
		l.highSince = time.Time{}
	} else if l.highSince.IsZero() {
		l.highSince = now
	}
	if isUsedUp || (isHigh && l.isReached(now)) {
		l.reachedAt = now
	}
	hasLasted := isHigh && now.Sub(l.highSince) >= limitTime
	if isUsedUp || hasLasted || l.isNear(now) {
		l.nearAt = now
	}
}

// Next adds a reading from usage.Limits. It returns the symptoms of tasks, and the sorted limits of the host.
func (w *Limits) Next(gauges map[string][]usage.Gauge, now time.Time) (ofTasks []*api.Symptom, ofHost []*api.Limit) {
	previous := w.levels
	w.levels = map[limitKey]*level{}
	for task, all := range gauges {
		for _, g := range all {
			k := limitKey{task, g.Resource, g.Of}
			w.levels[k] = cmp.Or(w.levels[k], previous[k], &level{}) // a task and its sidecar may both have it
			w.levels[k].add(g, now)
		}
	}
	for k, l := range previous {
		_, isRunning := gauges[k.task]
		if w.levels[k] == nil && isRunning && l.isNear(now) {
			l.highSince = time.Time{}
			w.levels[k] = l
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(w.levels), compareLimitKeys) {
		l := w.levels[k]
		if !l.isNear(now) {
			continue
		}
		limit := &api.Limit{Resource: k.resource, Of: k.of, Max: l.max, Reached: l.isReached(now)}
		if k.task == usage.Host {
			ofHost = append(ofHost, limit)
		} else {
			ofTasks = append(ofTasks, ofLimit(k.task, limit))
		}
	}
	return ofTasks, ofHost
}

func compareLimitKeys(a, b limitKey) int {
	return cmp.Or(cmp.Compare(a.task, b.task), cmp.Compare(a.resource, b.resource), cmp.Compare(a.of, b.of))
}

func ofLimit(task string, limit *api.Limit) *api.Symptom {
	s := OfTask(api.SymptomLimitNear, task)
	if limit.Reached {
		s.Kind = api.SymptomLimitReached
	}
	s.Limit = limit
	return s
}
