package scale

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// settleTime is how long a new leader watches the load before a count may fall.
const settleTime = 10 * time.Second

// maxTunnelHold is how long operators' tunnels delay a lower count. A forgotten one must not keep a peak for good.
const maxTunnelHold = time.Hour

// Scaler decides the count of one service. The count rises at once, falls after down_after, and goes straight to 0
// after sleep_after. What a Scaler remembers only delays changes, so a new leader starts with the zero value. It
// belongs to one goroutine.
type Scaler struct {
	history history
	reading Reading   // the newest
	started time.Time // of the first Observe
	wishes  recentWishes

	sleepTimerStart  time.Time // when it was last in use, or had another reason not to sleep
	keptAwakeAt      time.Time // of the last wish that KeepsAwake
	tunnelTimerStart time.Time // of the last decision in which no tunnel stood in the way of a lower count
	failingSince     time.Time // zero while the policy works
	probed           []string  // ids of the other services that the probes of the last wish connect to
}

// Decision is what a Scaler has decided.
type Decision struct {
	Scale    *api.SetScale // nil: the count stays
	Alert    *api.SetAlert // nil: api.PolicyAlert stays as it is
	Held     string        // why the count doesn't follow the wish
	SleepsAt time.Time     // if the service stays unused; zero: it is in use, or doesn't sleep
}

// Observe records the load of the interval that ends now. A service without tasks has the zero Reading.
func (s *Scaler) Observe(sit Situation, r Reading, now time.Time) {
	sincePrevious := now.Sub(s.history.until)
	mayHaveJustWoken := s.history.endsWithoutTasks()
	s.reading = r
	s.history.add(sit, r, now)

	if s.started.IsZero() {
		s.started = now
	} else if r.SilentNode != "" {
		// Silent nodes are too common in a large cluster to restart down_after, so they only pause it. sleep_after runs
		// on, because the node's counters will show later whether it had requests.
		s.wishes.prolong(sincePrevious)
	}
	if r.Requests+r.InFlight > 0 || mayHaveJustWoken { // the time in which it slept isn't time without use
		s.sleepTimerStart = now
	}
	s.restartDelays(sit, now) // Decide does this too, but isn't called while a slow policy runs
}

// restartDelays restarts down_after and sleep_after if the situation calls for that. Calling it twice does no harm.
func (s *Scaler) restartDelays(sit Situation, now time.Time) {
	isBlocked := s.whyFallIsBlocked(sit, now) != ""
	// The load may be wrong meanwhile, as during a release. Recording the count as a wish restarts down_after.
	if isBlocked {
		s.wishes.add(sit.Count, now, sit.downAfter())
	}
	if isBlocked || sit.mustKeepATask() {
		s.sleepTimerStart = now
	}
}

// Input returns what the policy sees.
func (s *Scaler) Input(sit Situation) *api.ScaleInput {
	return &api.ScaleInput{
		Count: sit.Count, Ready: sit.Ready, Min: sit.Spec.Min, Max: sit.Spec.Max,
		Load: s.history.last(api.MaxLoadWindow),
	}
}

// History returns the load that is kept. It never changes, so other goroutines may read it.
func (s *Scaler) History() *api.LoadHistory { return s.history.last(Kept) }

// Load summarizes the inputs of a wish for operators. No decision depends on its windows.
func (s *Scaler) Load(sit Situation, w Wish) *api.Load {
	return &api.Load{
		Requests: api.MeanLoad(s.history.requests, 6*time.Second), Cpus: api.MeanLoad(s.history.cpus, time.Minute),
		InFlight: s.reading.InFlight, Queue: s.reading.Queue, Ready: sit.Ready, Values: w.Values,
	}
}

// Decide returns what follows from a wish and the last Observe.
func (s *Scaler) Decide(sit Situation, w Wish, now time.Time) Decision {
	d := Decision{Alert: s.alertChange(sit, w, now)}
	s.probed = w.Probed
	if w.KeepsAwake {
		s.keptAwakeAt = now
	}
	// A service that sleeps or is pinned at 0 doesn't follow wishes. At most, it is woken.
	if sit.Count == 0 && (sit.CanSleep() || sit.IsPinned) {
		// Both delays start over when it gets tasks again.
		s.sleepTimerStart = now
		s.wishes = recentWishes{}
		d.Scale = wakeForPolicy(sit, w)
		return d
	}
	s.restartDelays(sit, now)
	if s.isUnused(sit, w, now) {
		// The last use counts for sleep_after. A wish to stay awake counts for down_after, like any other.
		d.SleepsAt = span.Later(s.sleepTimerStart.Add(sit.sleepAfter()), s.keptAwakeAt.Add(sit.downAfter()))
	}
	next := s.followWish(sit, boundedCount(sit, w), now) // each wish is recorded, even if the service goes to sleep
	switch {
	case !d.SleepsAt.IsZero() && !now.Before(d.SleepsAt):
		d.Scale = sleep(sit)
	case next.count != sit.Count:
		d.Scale = s.change(sit, w, next.count)
	default:
		d.Held = next.whyUnchanged
	}
	return d
}

// nextCount is how far a count follows a wish.
type nextCount struct {
	count        int32
	whyUnchanged string // set if it stays although the wish differs
}

// followWish records a wish, and returns the count that it leads to now.
func (s *Scaler) followWish(sit Situation, want int32, now time.Time) nextCount {
	highestWish := s.wishes.add(want, now, sit.downAfter())
	isTunnelInTheWay := sit.HasTunnel && highestWish < sit.Count
	if !isTunnelInTheWay { // none is during settleTime, so a new leader's first decisions start the timer
		s.tunnelTimerStart = now
	}
	stay := func(why string) nextCount { return nextCount{sit.Count, why} }
	whyBlocked := s.whyFallIsBlocked(sit, now)
	switch {
	case want == sit.Count:
		return nextCount{count: want}
	case sit.IsPinned: // of the reasons that block a fall, only a pin also blocks a rise
		return stay(whyBlocked)
	case want > sit.Count && sit.WhyNotUp != "": // more tasks would only wait for room, too
		return stay(sit.WhyNotUp)
	case want > sit.Count:
		return nextCount{count: want}

	// From here on, the wish is below the count.
	case whyBlocked != "":
		return stay(whyBlocked)
	case isTunnelInTheWay && now.Sub(s.tunnelTimerStart) < maxTunnelHold:
		return stay("an operator is connected to one of its tasks")
	case s.reading.SilentNode != "": // the real load may be higher
		return stay(fmt.Sprintf("node %s doesn't report its load", s.reading.SilentNode))
	case highestWish >= sit.Count:
		return stay("the count only falls to the highest wish of the last " + span.Format(sit.downAfter()))
	default:
		return nextCount{count: highestWish}
	}
}

// isUnused reports whether the service will go to sleep if everything stays as it is now.
func (s *Scaler) isUnused(sit Situation, w Wish, now time.Time) bool {
	if !sit.CanSleep() || sit.mustKeepATask() || s.whyFallIsBlocked(sit, now) != "" {
		return false
	}
	// If a policy with a probe has failed, nobody knows whether there is work, such as in a queue.
	mayHaveWork := w.KeepsAwake || (w.Failed && w.ReadsProbeOrClock)
	if mayHaveWork {
		return false
	}
	return s.reading.SilentNode == "" && s.reading.Requests+s.reading.InFlight == 0
}

// boundedCount returns the count that a wish amounts to within min and max. A failed policy keeps the current one.
func boundedCount(sit Situation, w Wish) int32 {
	if w.Failed {
		return sit.Count
	}
	lowest := sit.Spec.Min
	// A service that sleeps only loses its last task by going to sleep, and one without a policy has no wish for 0.
	if sit.CanSleep() || sit.Spec.Policy == "" || sit.mustKeepATask() {
		lowest = max(lowest, 1)
	}
	return min(max(w.Count, lowest), sit.Spec.Max)
}

// whyFallIsBlocked returns why the count may fall neither now nor within down_after, or "".
func (s *Scaler) whyFallIsBlocked(sit Situation, now time.Time) string {
	switch {
	case sit.IsPinned:
		return "an operator has pinned the count"
	case sit.WhyNotDown != "":
		return sit.WhyNotDown
	case now.Sub(s.started) < settleTime:
		return "the leader has only just started to measure the load"
	}
	return ""
}

func (s *Scaler) change(sit Situation, w Wish, to int32) *api.SetScale {
	return &api.SetScale{ServiceId: sit.Service, Change: &api.ScaleChange{
		Kind: api.ScalePolicy, From: sit.Count, To: to, Wish: w.Count, ReasonPhrase: phrase.Quote(w.Reason),
		Load: s.Load(sit, w),
	}}
}

func sleep(sit Situation) *api.SetScale {
	why := phrase.ScaleUnneeded
	if sit.GetsRequests {
		why = phrase.ScaleNoRequests(span.Format(sit.sleepAfter()))
	}
	return &api.SetScale{
		ServiceId: sit.Service, Change: &api.ScaleChange{Kind: api.ScaleSleep, From: sit.Count, ReasonPhrase: why},
	}
}
