package symptom

import (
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
		h.usual.add(h.streak)
	}
	h.streak = portion{}
	if h.usual.all > maxUsual {
		h.usual = portion{h.usual.some / 2, h.usual.all / 2}
	}
}

// isBroken reports whether nearly all requests have had a trait for a while, which at most a third used to have.
func (h *habit) isBroken() bool {
	wasRare := h.usual.all >= minUsual && 3*h.usual.some <= h.usual.all
	hasLasted := h.streak.some >= minStreak && h.last.Sub(h.since) >= streakTime
	return wasRare && hasLasted
}

func (h *habit) symptom(kind, service, what string) *api.Symptom {
	return &api.Symptom{
		Kind: kind, Service: service, Count: h.streak.some, Requests: h.streak.all,
		Text: fmt.Sprintf("%s, compared with %d%% of the earlier ones", what, 100*h.usual.some/h.usual.all),
	}
}

// habits follows the requests to one service, whichever version gets them.
type habits struct {
	slow, redirected, rejected habit
	lastStatus                 uint32 // of a response that was redirected or rejected
}

// traits counts the requests to a service between two samples.
type traits struct {
	all, slow, redirected, rejected uint64
	lastStatus                      uint32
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
func (w *Watch) followHabits(totals *api.TotalsResponse, now time.Time) {
	type version struct{ service, version string }
	before := map[version]*api.ServiceTraffic{}
	for _, t := range w.last.Traffic.Services {
		before[version{t.Service, t.Version}] = t
	}
	byService := map[string]traits{}
	for _, current := range totals.Services {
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
	for service, t := range byService {
		if w.habits[service] == nil {
			w.habits[service] = &habits{}
		}
		w.habits[service].add(t, now)
	}
}

func (h *habits) add(t traits, now time.Time) {
	// The proxy counts a request just before its status, so a sample may fall between the two.
	of := func(some uint64) portion { return portion{min(some, t.all), t.all} }
	h.slow.add(of(t.slow), now)
	h.redirected.add(of(t.redirected), now)
	h.rejected.add(of(t.rejected), now)
	if t.lastStatus != 0 {
		h.lastStatus = t.lastStatus
	}
}

func (h *habits) symptoms(service string) (all []*api.Symptom) {
	if h.slow.isBroken() {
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
