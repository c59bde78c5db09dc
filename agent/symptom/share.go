package symptom

import (
	"fmt"
	"time"

	"orch/engine/api"
)

// A fault may only hit some of the requests, as when a database refuses writes, or stalls every few seconds. Most
// services fail or delay a few, so that is only a symptom if their share has risen far above the usual one.

const (
	// windowSamples is how many of the latest samples with requests are compared with the earlier ones.
	windowSamples = 12
	// minAffectedSamples is how many of them must have requests with the trait. A restart affects fewer.
	minAffectedSamples = 6
	// riseFactor is how many times the usual share the latest one has to be.
	riseFactor = 3
	// maxUsualPercent is the largest usual share that can rise. Above it, a quiet site's would do so by chance.
	maxUsualPercent = 20
	// missedToEnd is how many requests with the trait have to stay away, at the risen share, for the rise to be over.
	missedToEnd = 8
)

// share follows which part of a service's requests has a trait.
type share struct {
	usual   portion
	window  []portion // the latest samples, oldest first
	last    time.Time // of the newest one
	risenAt time.Time // zero while the share is as usual
	calm    uint64    // how many requests have come since the last sample with the trait
}

// add adds the requests between two samples. A share below minPercent is never a symptom.
func (s *share) add(p portion, minPercent uint64, now time.Time) {
	if p.all == 0 {
		if now.Sub(s.last) > quietTime {
			s.endWindow()
		}
		return
	}
	s.push(p, now)
	switch {
	case !s.hasRisen():
		// Without the trait in the newest sample, the fault may be over already.
		if p.some > 0 && s.isUnusual(minPercent) {
			s.risenAt = now
		}
	case now.Sub(s.risenAt) > newHabitTime:
		s.usual = s.latest()
		s.discardWindow()
	case s.isOver(minPercent):
		s.discardWindow()
	}
}

// push adds a sample to the window. The one that leaves it counts as usual, unless it is part of a rise.
func (s *share) push(p portion, now time.Time) {
	s.window = append(s.window, p)
	s.last = now
	s.calm += p.all
	if p.some > 0 {
		s.calm = 0
	}
	if len(s.window) <= windowSamples {
		return
	}
	if !s.hasRisen() {
		s.usual.addUsual(s.window[0])
	}
	s.window = s.window[1:]
}

// endWindow empties the window of a service whose clients have left.
func (s *share) endWindow() {
	if !s.hasRisen() {
		s.usual.addUsual(s.latest())
	}
	s.discardWindow()
}

// discardWindow forgets the latest requests, so that they can't excuse the next rise.
func (s *share) discardWindow() {
	s.window = nil
	s.risenAt = time.Time{}
}

func (s *share) hasRisen() bool { return !s.risenAt.IsZero() }

func (s *share) latest() (sum portion) {
	for _, p := range s.window {
		sum.add(p)
	}
	return sum
}

// isUnusual reports whether many of the latest requests have had the trait, for a while, and far more than before.
func (s *share) isUnusual(minPercent uint64) bool {
	affectedSamples := 0
	for _, p := range s.window {
		if p.some > 0 {
			affectedSamples++
		}
	}
	latest := s.latest()
	hasLasted := affectedSamples >= minAffectedSamples && latest.some >= minStreak
	isLarge := 100*latest.some >= minPercent*latest.all
	return hasLasted && isLarge && isFarAbove(latest, s.usual)
}

// isFarAbove reports whether a trait used to be rare, and is now several times as frequent.
func isFarAbove(latest, usual portion) bool {
	wasRare := usual.all >= minUsual && 100*usual.some <= maxUsualPercent*usual.all
	// One is added, because a few earlier requests may all have lacked the trait by chance.
	hasMultiplied := latest.some*usual.all >= riseFactor*(usual.some+1)*latest.all
	return wasRare && hasMultiplied
}

// isOver reports whether a rise has ended. That takes half the share that begins one, so that it doesn't come and go.
func (s *share) isOver(minPercent uint64) bool {
	latest := s.latest()
	hasStopped := s.calm*latest.some >= missedToEnd*latest.all
	hasFallen := 2*100*latest.some < minPercent*latest.all
	return hasStopped || hasFallen
}

func (s *share) symptom(kind, service, what string) *api.Symptom {
	return unusualRequests(kind, service, what, s.latest(), s.usual)
}

// unusualRequests returns the symptom that the latest requests to a service differ from the earlier ones.
func unusualRequests(kind, service, what string, latest, usual portion) *api.Symptom {
	return &api.Symptom{
		Kind: kind, Service: service, Count: latest.some, Requests: latest.all,
		Text: fmt.Sprintf("%s, compared with %d%% of the earlier ones", what, 100*usual.some/usual.all),
	}
}
