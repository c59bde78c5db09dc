package scale

import (
	"cmp"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// settleTime is how long a new leader watches the load before a count may fall.
const settleTime = 10 * time.Second

// maxEnteredHold is how long operators' tunnels delay a lower count. A forgotten one must not keep a peak for good.
const maxEnteredHold = time.Hour

// Scaler decides the count of one service. What it remembers only delays changes, so a new leader starts with the zero
// value. It belongs to one goroutine.
type Scaler struct {
	history history
	reading Reading // the newest
	started time.Time
	// usedAt is the last time at which the service was in use, or there was another reason for it not to sleep.
	usedAt       time.Time
	demandedAt   time.Time // of the last wish that was a demand
	unheldAt     time.Time // of the last decision in which no tunnel stood in the way of a lower count
	failingSince time.Time
	probed       []string // as in the last wish
	// peaks are the wishes that no later one has reached, oldest and highest first.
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
func (s *Scaler) Observe(at Situation, r Reading, now time.Time) {
	if s.started.IsZero() {
		s.started = now
	} else if r.Silent != "" {
		s.pause(now.Sub(s.history.until))
	}
	if r.Requests+r.InFlight > 0 || s.history.endsWithoutTasks() {
		s.usedAt = now
	}
	s.reading = r
	s.history.add(at, r, now)
	s.note(at, now) // a slow policy leaves out calls of Decide
}

// pause keeps a time from counting for down_after. That is for a silent node, which is too common in a large cluster to
// restart down_after. It needn't delay sleep either: its counters will show whether there were requests.
func (s *Scaler) pause(d time.Duration) {
	for i := range s.peaks {
		s.peaks[i].at = s.peaks[i].at.Add(d)
	}
}

// note restarts down_after and sleep_after if the situation calls for that. It reports whether the service may sleep.
func (s *Scaler) note(at Situation, now time.Time) (maySleep bool) {
	isHeld := s.hold(at, now) != ""
	if isHeld { // the load may be wrong, so down_after starts afterwards
		s.highest(at.Count, at.Spec, now)
	}
	if isHeld || at.keepsATask() {
		s.usedAt = now
		return false
	}
	return at.Sleeps() && s.reading.Silent == "" && s.reading.Requests+s.reading.InFlight == 0
}

// Input returns what the policy sees.
func (s *Scaler) Input(at Situation) *api.ScaleInput {
	return &api.ScaleInput{
		Count: at.Count, Ready: at.Ready, Min: at.Spec.Min, Max: at.Spec.Max, Load: s.history.last(api.MaxLoadWindow),
	}
}

// History returns the load that is kept. It never changes, so other goroutines may read it.
func (s *Scaler) History() *api.LoadHistory { return s.history.last(Kept) }

// Load summarizes the inputs of a wish for operators.
func (s *Scaler) Load(at Situation, w Wish) *api.Load {
	return &api.Load{
		Requests: api.MeanLoad(s.history.requests, 6*time.Second), Cpus: api.MeanLoad(s.history.cpus, time.Minute),
		InFlight: s.reading.InFlight, Queue: s.reading.Queue, Ready: at.Ready, Values: w.Values,
	}
}

// Decide returns what follows from a wish and the last Observe.
func (s *Scaler) Decide(at Situation, w Wish, now time.Time) Decision {
	d := Decision{Alert: s.judge(at, w, now)}
	s.probed = w.Probed
	if w.IsDemand {
		s.demandedAt = now
	}
	if at.Count == 0 && (at.Sleeps() || at.IsPinned) {
		s.usedAt, s.peaks, d.Scale = now, nil, wakeForPolicy(at, w)
		return d
	}
	mayHaveWork := w.IsDemand || w.Failed && w.IsExternal
	if s.note(at, now) && !mayHaveWork {
		d.SleepsAt = s.usedAt.Add(at.sleepAfter())
		d.SleepsAt = span.Later(d.SleepsAt, s.demandedAt.Add(at.Spec.DownAfter.AsDuration()))
	}
	want, notDown := bounded(at, w), s.hold(at, now)
	floor := s.highest(want, at.Spec, now)
	if !at.IsEntered || floor >= at.Count {
		s.unheldAt = now
	} else if now.Sub(s.unheldAt) < maxEnteredHold {
		floor, notDown = at.Count, "an operator is connected to one of its tasks"
	}
	if s.reading.Silent != "" {
		floor = max(floor, at.Count)
		notDown = cmp.Or(notDown, fmt.Sprintf("node %s doesn't report its load", s.reading.Silent))
	}
	switch {
	case !d.SleepsAt.IsZero() && !now.Before(d.SleepsAt):
		d.Scale = sleep(at)
	case want == at.Count:
	case at.IsPinned:
		d.Held = notDown
	case want > at.Count && at.NotUp != "":
		d.Held = at.NotUp
	case want > at.Count:
		d.Scale = s.change(at, w, want)
	case floor >= at.Count:
		d.Held = cmp.Or(notDown,
			"the count only falls to the highest wish of the last "+span.Format(at.Spec.DownAfter.AsDuration()))
	default:
		d.Scale = s.change(at, w, floor)
	}
	return d
}

// bounded returns the count that a wish amounts to.
func bounded(at Situation, w Wish) int32 {
	switch {
	case w.Failed:
		return at.Count
	case at.Sleeps() || at.Spec.Policy == "" || at.keepsATask():
		return min(max(w.Count, at.Spec.Min, 1), at.Spec.Max)
	}
	return min(max(w.Count, at.Spec.Min), at.Spec.Max)
}

// hold returns why the count may fall neither now nor within down_after, or "".
func (s *Scaler) hold(at Situation, now time.Time) string {
	switch {
	case at.IsPinned:
		return "an operator has pinned the count"
	case at.NotDown != "":
		return at.NotDown
	case now.Sub(s.started) < settleTime:
		return "the leader has only just started to measure the load"
	}
	return ""
}

// highest records a wish, and returns the highest one of the last down_after.
func (s *Scaler) highest(count int32, a *api.AutoscaleSpec, now time.Time) int32 {
	for len(s.peaks) > 0 && s.peaks[len(s.peaks)-1].count <= count {
		s.peaks = s.peaks[:len(s.peaks)-1]
	}
	s.peaks = append(s.peaks, peak{count, now})
	for len(s.peaks) > 1 && now.Sub(s.peaks[0].at) > a.DownAfter.AsDuration() {
		s.peaks = s.peaks[1:]
	}
	return s.peaks[0].count
}

func (s *Scaler) change(at Situation, w Wish, to int32) *api.SetScale {
	return &api.SetScale{ServiceId: at.Service, Change: &api.ScaleChange{
		Kind: api.ScalePolicy, From: at.Count, To: to, Wish: w.Count, ReasonPhrase: phrase.Quote(w.Reason),
		Load: s.Load(at, w),
	}}
}

func sleep(at Situation) *api.SetScale {
	why := phrase.ScaleUnneeded
	if at.GetsRequests {
		why = phrase.ScaleNoRequests(span.Format(at.sleepAfter()))
	}
	return &api.SetScale{
		ServiceId: at.Service, Change: &api.ScaleChange{Kind: api.ScaleSleep, From: at.Count, ReasonPhrase: why},
	}
}
