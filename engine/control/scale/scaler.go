package scale

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A count rises at once, but only falls to the highest wish of the last down_after, which is called the floor. For
// example, with a down_after of 5 minutes, the policy wishes for 8 tasks until 12:00, for 5 until 12:02, and then for
// 3. The count falls to 5 at 12:05, and to 3 at 12:07. Scaler.peaks has the wishes that this needs.
//
// Three things delay a lower count further:
//
//   - A hold, such as a pin, a release or a new leader (see whyHeld), restarts down_after. To that end, restartDelays
//     records the current count as if the policy had wished for it.
//   - A node that doesn't report its load pauses down_after.
//   - An operator's tunnel keeps the count for up to maxEnteredHold, while down_after runs on.
//
// Sleep has its own timer, and takes the count straight to 0. In each interval, callers call Observe and then Decide.

// settleTime is how long a new leader watches the load before a count may fall.
const settleTime = 10 * time.Second

// maxEnteredHold is how long operators' tunnels delay a lower count. A forgotten one must not keep a peak for good.
const maxEnteredHold = time.Hour

// Scaler decides the count of one service. What it remembers only delays changes, so a new leader starts with the zero
// value. It belongs to one goroutine.
type Scaler struct {
	history history
	reading Reading   // the newest
	started time.Time // of the first Observe
	// usedAt is the last time at which the service was in use, or there was another reason for it not to sleep.
	usedAt     time.Time
	demandedAt time.Time // of the last demand: a wish for tasks even without any load
	// tunnelHoldStart is the time of the last decision in which no tunnel stood in the way of a lower count. The first
	// decisions set it: during settleTime, the floor is never below the count, so no tunnel is in the way.
	tunnelHoldStart time.Time
	// failingSince is when the policy began to fail; it is zero while the policy works.
	failingSince time.Time
	probed       []string // ids of the other services that the probes of the last wish connect to
	// peaks has the wishes of the last down_after that are higher than all later wishes, oldest first. So their counts
	// fall, and the first is the floor. They include the counts that restartDelays records during a hold.
	peaks []peak
}

type peak struct {
	count int32
	at    time.Time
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
	if s.started.IsZero() {
		s.started = now
	} else if r.Silent != "" {
		s.pauseDownAfter(now.Sub(s.history.until)) // until is still the time of the previous Observe
	}
	// The history still ends with the previous interval. If the service had no tasks then, it may just have woken, and
	// sleep_after has to start now: the time in which it slept must not count as time without use.
	wasWithoutTasks := s.history.endsWithoutTasks()
	if r.Requests+r.InFlight > 0 || wasWithoutTasks {
		s.usedAt = now
	}
	s.reading = r
	s.history.add(sit, r, now)
	s.restartDelays(sit, now) // Decide does this too, but isn't called while a slow policy runs
}

// pauseDownAfter keeps the last d, during which a node was silent, from counting for down_after. Silent nodes are too
// common in a large cluster to restart down_after. sleep_after isn't paused, because the node's counters will show
// later whether it had requests.
func (s *Scaler) pauseDownAfter(d time.Duration) {
	for i := range s.peaks {
		s.peaks[i].at = s.peaks[i].at.Add(d)
	}
}

// restartDelays restarts down_after and sleep_after if the situation calls for that. Calling it twice does no harm.
func (s *Scaler) restartDelays(sit Situation, now time.Time) {
	isHeld := s.whyHeld(sit, now) != ""
	if isHeld { // the load may be wrong, so down_after starts afterwards
		s.recordWish(sit.Count, sit.Spec, now)
	}
	if isHeld || sit.keepsATask() { // it keeps one while it is unhealthy, needed, probed or has a tunnel
		s.usedAt = now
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
	if w.IsDemand {
		s.demandedAt = now
	}
	// A service that sleeps or is pinned at 0 doesn't follow wishes. At most, it is woken.
	if sit.Count == 0 && (sit.Sleeps() || sit.IsPinned) {
		// Both delays start over when it gets tasks again.
		s.usedAt = now
		s.peaks = nil
		d.Scale = wakeForPolicy(sit, w)
		return d
	}
	s.restartDelays(sit, now)
	if s.maySleep(sit, w, now) {
		// The last use counts for sleep_after. The policy's last demand counts for down_after, like any other wish.
		d.SleepsAt = span.Later(s.usedAt.Add(sit.sleepAfter()), s.demandedAt.Add(sit.Spec.DownAfter.AsDuration()))
	}
	want := boundedCount(sit, w)
	// This has to follow restartDelays, which raises the floor during a hold. It also runs if the count is going to
	// stay or rise, because each wish counts for later floors.
	floor, holdReason := s.updateFloor(sit, want, now)
	switch {
	case !d.SleepsAt.IsZero() && !now.Before(d.SleepsAt):
		d.Scale = sleep(sit)
	case want == sit.Count:
		return d
	// A pin is the only hold that also keeps the count from rising.
	case sit.IsPinned:
		d.Held = holdReason
	case want > sit.Count && sit.NotUp != "": // more tasks would only wait for room, too
		d.Held = sit.NotUp
	case want > sit.Count:
		d.Scale = s.change(sit, w, want)
	// From here on, the wish is below the count.
	case floor < sit.Count:
		d.Scale = s.change(sit, w, floor)
	case holdReason != "":
		d.Held = holdReason
	default:
		d.Held = "the count only falls to the highest wish of the last " + span.Format(sit.Spec.DownAfter.AsDuration())
	}
	return d
}

// maySleep reports whether the service is unused now, so that it sleeps if it stays that way.
func (s *Scaler) maySleep(sit Situation, w Wish, now time.Time) bool {
	if !sit.Sleeps() || sit.keepsATask() || s.whyHeld(sit, now) != "" {
		return false
	}
	// If a policy with a probe has failed, nobody knows whether there is work, such as in a queue.
	mayHaveWork := w.IsDemand || (w.Failed && w.IsExternal)
	if mayHaveWork {
		return false
	}
	return s.reading.Silent == "" && s.reading.Requests+s.reading.InFlight == 0
}

// updateFloor records a wish, and returns the lowest count to which the service may fall now. why is "" unless
// something other than down_after holds the count.
func (s *Scaler) updateFloor(sit Situation, want int32, now time.Time) (floor int32, why string) {
	s.recordWish(want, sit.Spec, now)
	floor = s.peaks[0].count
	why = s.whyHeld(sit, now) // restartDelays has then recorded the current count as a wish

	isTunnelInTheWay := sit.IsEntered && floor < sit.Count
	if !isTunnelInTheWay {
		s.tunnelHoldStart = now
	} else if now.Sub(s.tunnelHoldStart) < maxEnteredHold {
		floor = sit.Count
		why = "an operator is connected to one of its tasks"
	}
	if s.reading.Silent != "" { // the real load may be higher
		floor = max(floor, sit.Count)
		if why == "" {
			why = fmt.Sprintf("node %s doesn't report its load", s.reading.Silent)
		}
	}
	return floor, why
}

// boundedCount returns the count that a wish amounts to within min and max. A failed policy keeps the current one.
func boundedCount(sit Situation, w Wish) int32 {
	if w.Failed {
		return sit.Count
	}
	lowest := sit.Spec.Min
	// A service that sleeps only loses its last task by going to sleep, and one without a policy has no wish for 0.
	if sit.Sleeps() || sit.Spec.Policy == "" || sit.keepsATask() {
		lowest = max(lowest, 1)
	}
	return min(max(w.Count, lowest), sit.Spec.Max)
}

// whyHeld returns why the count may fall neither now nor within down_after, or "".
func (s *Scaler) whyHeld(sit Situation, now time.Time) string {
	switch {
	case sit.IsPinned:
		return "an operator has pinned the count"
	case sit.NotDown != "":
		return sit.NotDown
	case now.Sub(s.started) < settleTime:
		return "the leader has only just started to measure the load"
	}
	return ""
}

// recordWish adds a wish to s.peaks. It drops the earlier wishes that aren't higher, or are older than down_after.
// Afterwards, s.peaks is never empty.
func (s *Scaler) recordWish(count int32, a *api.AutoscaleSpec, now time.Time) {
	for len(s.peaks) > 0 && s.peaks[len(s.peaks)-1].count <= count {
		s.peaks = s.peaks[:len(s.peaks)-1]
	}
	s.peaks = append(s.peaks, peak{count, now})
	for len(s.peaks) > 1 && now.Sub(s.peaks[0].at) > a.DownAfter.AsDuration() {
		s.peaks = s.peaks[1:]
	}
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
