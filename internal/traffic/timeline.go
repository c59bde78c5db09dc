package traffic

import (
	"slices"
	"sort"
	"time"
)

const (
	// HangTime is how long a request may wait for the start of its response before it counts as hanging. It leaves a
	// new task time to warm up.
	HangTime = 10 * time.Second
	// burstTime is how long a burst of failures may last and still be a single event.
	burstTime = 5 * time.Second
)

// Tally says what has become of some requests. Each is in exactly one field; see api.TrafficSecond.
type Tally struct {
	Served, Slow, Failed, Refused, Abandoned int

	// These have no response yet.
	Fresh   int // for less than a second
	Waiting int // for less than HangTime
	Hanging int
}

// Requests returns how many requests there were.
func (t Tally) Requests() int { return t.Decided() + t.Fresh + t.Waiting }

// Decided returns how many requests have either succeeded or failed.
func (t Tally) Decided() int { return t.Served + t.Slow + t.Failures() }

// Failures returns how many requests have failed in any way.
func (t Tally) Failures() int { return t.Errors() + t.Stalls() }

// Errors returns how many requests got an error, or no connection.
func (t Tally) Errors() int { return t.Failed + t.Refused }

// Stalls returns how many requests hang, or did until their clients gave up.
func (t Tally) Stalls() int { return t.Abandoned + t.Hanging }

func (t *Tally) add(o Tally) {
	t.Served += o.Served
	t.Slow += o.Slow
	t.Failed += o.Failed
	t.Refused += o.Refused
	t.Abandoned += o.Abandoned
	t.Fresh += o.Fresh
	t.Waiting += o.Waiting
	t.Hanging += o.Hanging
}

// Moment is the requests that began within a second from At.
type Moment struct {
	At time.Time
	Tally
}

// Timeline is moments in the order of their times. Moments from different nodes or tasks may overlap.
type Timeline []Moment

// Sum adds up all moments.
func (l Timeline) Sum() (sum Tally) {
	for i := range l {
		sum.add(l[i].Tally)
	}
	return sum
}

// Since returns the moments that end after a time.
func (l Timeline) Since(at time.Time) Timeline { return l[l.indexOf(at):] }

// Before returns the moments that Since leaves out.
func (l Timeline) Before(at time.Time) Timeline { return l[:l.indexOf(at)] }

func (l Timeline) indexOf(at time.Time) int {
	return sort.Search(len(l), func(i int) bool { return l[i].At.Add(time.Second).After(at) })
}

// upTo returns the moments that begin before the end of another timeline, which must not be empty.
func (l Timeline) upTo(other Timeline) Timeline {
	end := other[len(other)-1].At.Add(time.Second)
	return l[:sort.Search(len(l), func(i int) bool { return !l[i].At.Before(end) })]
}

// during returns the moments that overlap with the period of another timeline, which must not be empty.
func (l Timeline) during(other Timeline) Timeline { return l.upTo(other).Since(other[0].At) }

// last returns the fewest moments at the end that have n decided requests, or else all.
func (l Timeline) last(n int) Timeline {
	start := len(l)
	for start > 0 && n > 0 {
		start--
		n -= l[start].Decided()
	}
	return l[start:]
}

// spells returns the requests in groups that each last for burstTime at most.
func (l Timeline) spells() (all []Tally) {
	var end time.Time
	for _, m := range l {
		if len(all) == 0 || !m.At.Before(end) {
			all = append(all, Tally{})
			end = m.At.Add(burstTime)
		}
		all[len(all)-1].add(m.Tally)
	}
	return all
}

// failingSpells returns how many periods of burstTime it takes to cover all failures.
func (l Timeline) failingSpells() int {
	return len(slices.DeleteFunc(slices.Clone(l), func(m Moment) bool { return m.Failures() == 0 }).spells())
}

// keepsFailing reports whether requests have failed for longer than a burst lasts, without a pause as long as one.
func (l Timeline) keepsFailing() bool {
	var first, previous time.Time
	for _, m := range l {
		if m.Failures() == 0 {
			continue
		}
		if m.At.Sub(previous) > burstTime {
			first = m.At
		}
		if m.At.Sub(first) >= burstTime {
			return true
		}
		previous = m.At
	}
	return false
}

// merge returns the moments of several timelines in a new one.
func merge(all ...Timeline) Timeline {
	switch len(all) {
	case 0:
		return nil
	case 1:
		return slices.Clone(all[0])
	}
	merged := all[0]
	for _, next := range all[1:] {
		merged = mergeTwo(merged, next)
	}
	return merged
}

// mergeTwo adds up moments of the same time. A proxy has the same seconds for all tasks, so the result stays short.
func mergeTwo(a, b Timeline) Timeline {
	merged := make(Timeline, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if b[0].At.Before(a[0].At) {
			a, b = b, a
		}
		first := a[0]
		a = a[1:]
		if b[0].At.Equal(first.At) {
			first.add(b[0].Tally)
			b = b[1:]
		}
		merged = append(merged, first)
	}
	return append(append(merged, a...), b...)
}
