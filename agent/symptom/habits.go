package symptom

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"orch/engine/api"
)

// A site can be useless although no request fails: all pages are missing, redirect to themselves, or take seconds. Each
// of those is normal for some service, so it is only a symptom if the service's earlier requests were different.

const (
	// slowLatency is how long a slow request waits for its response.
	slowLatency = time.Second
	// These are the smallest shares of slow and of failed requests that can be a symptom.
	minSlowPercent   = 30
	minFailedPercent = 10
	// A streak is a symptom once it has minStreak requests and has lasted for streakTime.
	minStreak  = 10
	streakTime = 40 * time.Second
	// minUsual is how many earlier requests show what is usual. Beyond maxUsual, the older ones count less.
	minUsual = 20
	maxUsual = 10_000
	// newHabitTime is how long a streak has to last to become what is usual.
	newHabitTime = 24 * time.Hour
)

// portion is how many of some requests have a trait, such as being slow.
type portion struct{ some, all uint64 }

func (p *portion) add(o portion) {
	p.some += o.some
	p.all += o.all
}

// addUsual is add for what is usual, in which the older requests count less and less.
func (p *portion) addUsual(o portion) {
	p.add(o)
	if p.all > maxUsual {
		*p = portion{p.some / 2, p.all / 2}
	}
}

func (p portion) isNearlyAll() bool { return p.some > 0 && 10*p.some >= 9*p.all }

// habit follows how often a service's requests have a trait.
type habit struct {
	usual  portion
	streak portion // the latest requests, while nearly all have the trait
	since  time.Time
	last   time.Time // of the streak's latest request
	calm   uint64    // how many requests without the trait have come since it was last the rule
}

// add adds the requests between two samples.
func (h *habit) add(p portion, now time.Time) {
	const calmRequests = 3
	if p.all == 0 {
		if now.Sub(h.last) > quietTime {
			h.endStreak()
		}
		return
	}
	if h.streak.all == 0 {
		h.since = now
	}
	wasBroken := h.isBroken()
	h.streak.add(p)
	h.last = now
	if 2*p.some > p.all {
		h.calm = 0
	} else {
		h.calm += p.all - p.some
	}
	switch {
	case wasBroken && now.Sub(h.since) > newHabitTime:
		h.usual = h.streak
		h.streak = portion{}
	case wasBroken && (h.calm >= calmRequests || !h.streak.isNearlyAll()):
		h.streak = portion{} // it isn't added to what is usual, so that it can't excuse the next one
	case !h.streak.isNearlyAll():
		h.endStreak()
	}
}

func (h *habit) endStreak() {
	if !h.isBroken() {
		h.usual.addUsual(h.streak)
	}
	h.streak = portion{}
}

// isBroken reports whether nearly all requests have had a trait for a while, which at most a third used to have.
func (h *habit) isBroken() bool {
	wasRare := h.usual.all >= minUsual && 3*h.usual.some <= h.usual.all
	hasLasted := h.streak.some >= minStreak && h.last.Sub(h.since) >= streakTime
	return wasRare && hasLasted
}

func (h *habit) symptom(kind, service, what string) *api.Symptom {
	return unusualRequests(kind, service, what, h.streak, h.usual)
}

// habits follows the requests to one service, whichever version gets them.
type habits struct {
	slow, failed         share
	redirected, rejected habit  // crawlers cause many of these, so a mere share says nothing
	lastStatus           uint32 // of a response that was redirected or rejected
	lastFailure          string
	flow                 flow
}

// traits counts the requests to a service between two samples.
type traits struct {
	all, slow, redirected, rejected uint64
	failed, served, abandoned       uint64
	lastStatus                      uint32
	lastFailure                     string
}

// add adds the requests to a version. previous may be nil.
func (t *traits) add(previous, current *api.ServiceTraffic) {
	if current.Requests < previous.GetRequests() {
		previous = nil // a new proxy counts from 0
	}
	rise := func(count func(*api.ServiceTraffic) uint64) uint64 {
		return count(current) - min(count(previous), count(current))
	}
	redirected := rise((*api.ServiceTraffic).GetRedirected)
	rejected := rise((*api.ServiceTraffic).GetRejected)
	if redirected+rejected > 0 {
		t.lastStatus = current.LastUnservedStatus
	}
	failed := rise((*api.ServiceTraffic).GetFailed)
	if failed > 0 {
		t.lastFailure = current.LastFailure
	}
	t.failed += failed
	t.served += rise((*api.ServiceTraffic).Served)
	t.abandoned += rise((*api.ServiceTraffic).GetAbandoned)
	t.all += rise((*api.ServiceTraffic).GetRequests)
	t.slow += rise(countSlow)
	t.redirected += redirected
	t.rejected += rejected
}

func countSlow(t *api.ServiceTraffic) (n uint64) {
	for bucket, count := range t.GetLatency() {
		if bucket > api.LatencyBucket(slowLatency) {
			n += count
		}
	}
	return n
}

// followHabits adds the requests since the last sample.
func (w *Watch) followHabits(s Sample, now time.Time) {
	type version struct{ service, version string }
	before := map[version]*api.ServiceTraffic{}
	for _, t := range w.last.Traffic.Services {
		before[version{t.Service, t.Version}] = t
	}
	byService := map[string]traits{}
	for _, current := range s.Traffic.Services {
		if current.Version == "" {
			continue // no task has seen these requests
		}
		sum := byService[current.Service]
		sum.add(before[version{current.Service, current.Version}], current)
		byService[current.Service] = sum
	}
	maps.DeleteFunc(w.habits, func(service string, _ *habits) bool {
		_, isCounted := byService[service]
		return !isCounted
	})
	open := countOpen(s.Traffic.Troubled)
	for service, t := range byService {
		if w.habits[service] == nil {
			w.habits[service] = &habits{}
		}
		w.habits[service].add(t, now)
		w.habits[service].flow.add(t.all+t.abandoned+open[service], s.Addresses[service], now)
	}
	// An outage has a symptom of its own, which must not be followed by a note about the same requests. That symptom
	// can outlast its failures by minutes, and must not hide another fault meanwhile.
	for _, outage := range w.outages {
		isGoingOn := now.Sub(outage.LastFailureAt.AsTime()) <= 2*Interval
		if h := w.habits[outage.Service]; h != nil && isGoingOn {
			h.failed.discardWindow()
			h.slow.discardWindow()
		}
	}
}

func (h *habits) add(t traits, now time.Time) {
	// The proxy counts a request just before its status, so a sample may fall between the two.
	of := func(some uint64) portion { return portion{min(some, t.all), t.all} }
	h.slow.add(of(t.slow), minSlowPercent, now)
	h.failed.add(portion{t.failed, t.failed + t.served}, minFailedPercent, now)
	h.redirected.add(of(t.redirected), now)
	h.rejected.add(of(t.rejected), now)
	if t.lastStatus != 0 {
		h.lastStatus = t.lastStatus
	}
	h.lastFailure = cmp.Or(t.lastFailure, h.lastFailure)
}

func (h *habits) symptoms(service string) (all []*api.Symptom) {
	if h.flow.isUnusuallyQuiet() {
		all = append(all, h.flow.symptom(service))
	}
	if h.failed.hasRisen() {
		unreliable := h.failed.symptom(api.SymptomRequestsUnreliable, service, "have failed")
		unreliable.LastFailure = h.lastFailure
		all = append(all, unreliable)
	}
	if h.slow.hasRisen() {
		all = append(all, h.slow.symptom(api.SymptomRequestsSlow, service, "took over a second"))
	}
	suchAs := func(class uint32) string {
		if h.lastStatus/100 != class {
			return ""
		}
		return fmt.Sprintf(" (most recently status %d)", h.lastStatus)
	}
	if h.rejected.isBroken() {
		all = append(all, h.rejected.symptom(api.SymptomResponsesChanged, service, "got a client error"+suchAs(4)))
	} else if h.redirected.isBroken() {
		all = append(all, h.redirected.symptom(api.SymptomResponsesChanged, service, "were redirected"+suchAs(3)))
	}
	return all
}
