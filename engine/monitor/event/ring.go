package event

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// ringSize is the number of events that a Ring holds.
const ringSize = 4096

// Ring holds the newest events. Its methods may be called concurrently.
type Ring struct {
	// IsAcknowledged, if set before the first event, decides Event.Acknowledged. It must not call the ring.
	IsAcknowledged func(*api.Event) bool
	// View, if it is set, lets the event of a failed refresh name its backup. It is set before the first event, too.
	View func() state.View

	mu   sync.Mutex
	all  []*api.Event  // oldest first
	next uint64        // number of the next event ever
	news chan struct{} // closed and replaced when events are added
}

// NewRing returns an empty ring.
func NewRing() *Ring { return &Ring{news: make(chan struct{})} }

// Add appends the events of applied log entries.
func (r *Ring) Add(changes []state.Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.next
	for _, c := range changes {
		for _, d := range c.Deltas {
			for _, e := range Describe(d) {
				e.Time, e.Index = timestamppb.New(c.Time), c.Index
				if r.View != nil && reportsFailedRelease(e) {
					noteIfAutomatic(e, r.View())
					addRestoreAdvice(e, r.View(), c.Time)
				}
				if _, isProblem := d.After.(*api.Problem); isProblem {
					e.Routine = r.wasSentAhead(e) // so that default webhooks don't get it twice
				} else {
					e.Follows = sameBackupFailure(e, r.all)
				}
				r.push(e)
			}
		}
	}
	if r.next != before {
		r.trimAndNotify()
	}
}

// push appends an event. r.mu is held.
func (r *Ring) push(e *api.Event) {
	if r.IsAcknowledged != nil && r.IsAcknowledged(e) {
		e.Acknowledged = true
	}
	r.all = append(r.all, e)
	r.next++
}

// wasSentAhead reports whether the event of a problem was already added while its entry waited for the log. Say the
// examiner proposes a problem at 12:00:00, gives up at 12:00:10 and calls Note, and the entry is committed at 12:00:30.
// The entry's event still has the time 12:00:00, so the note is newer. An older note would be about an earlier
// occurrence of the problem. r.mu is held.
func (r *Ring) wasSentAhead(committed *api.Event) bool {
	for _, other := range slices.Backward(r.all) {
		if isSameNews(other, committed) {
			isFromLog := other.Index != 0
			return !isFromLog && !other.Time.AsTime().Before(committed.Time.AsTime())
		}
	}
	return false
}

// isSameNews reports whether two events say the same about the same subject, at whatever time.
func isSameNews(a, b *api.Event) bool {
	subjectOf := func(e *api.Event) [5]string { return [5]string{e.Node, e.Stack, e.Service, e.Task, e.Volume} }
	return a.Type == b.Type && a.Message == b.Message && subjectOf(a) == subjectOf(b)
}

// repeatedWithin is how long an event that repeats stands for the next ones.
const repeatedWithin = 10 * time.Minute

// Note appends an event that no log entry has caused. With dropRepeats, it drops an event that
// equals one from the last 10 minutes. It reports whether it has appended the event.
func (r *Ring) Note(dropRepeats bool, e *api.Event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if dropRepeats && r.isRepeat(e) {
		return false
	}
	r.push(e)
	r.trimAndNotify()
	return true
}

// isRepeat reports whether the ring has the same event from within repeatedWithin. r.mu is held.
func (r *Ring) isRepeat(e *api.Event) bool {
	for _, old := range slices.Backward(r.all) {
		if e.Time.AsTime().Sub(old.Time.AsTime()) > repeatedWithin {
			return false
		}
		if isSameNews(old, e) {
			return true
		}
	}
	return false
}

// trimAndNotify drops the oldest events and wakes those who wait for new ones; r.mu is held.
func (r *Ring) trimAndNotify() {
	if n := len(r.all) - ringSize; n > 0 {
		clear(r.all[:n])
		r.all = r.all[n:]
	}
	close(r.news)
	r.news = make(chan struct{})
}

// Since returns the events from number from on that the ring still holds, the number of the next
// event, and a channel that is closed when there are more. from is 0, or a number that it has returned.
func (r *Ring) Since(from uint64) (events []*api.Event, next uint64, more <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := r.next - uint64(len(r.all))
	from = max(from, first)
	return append([]*api.Event(nil), r.all[from-first:]...), r.next, r.news
}
