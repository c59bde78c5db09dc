package fitness

import (
	"sync"
	"time"
)

// recoverAfter is the time without a failure after which an engine is fit again, so that leadership
// doesn't move back and forth with an intermittent fault.
const recoverAfter = 30 * time.Second

// Record holds the last failure of an engine's work. The zero value stands for a fit engine. Its
// methods may be called concurrently.
type Record struct {
	mu     sync.Mutex
	why    string
	failed time.Time // time of the last failure
}

// Add records the result of the engine's work or of a check. It ignores nil.
func (r *Record) Add(now time.Time, err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.why, r.failed = err.Error(), now
}

// Why returns the reason why the engine is unfit to lead, or "" if it is fit.
func (r *Record) Why(now time.Time) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.why != "" && now.Sub(r.failed) >= recoverAfter {
		r.why = ""
	}
	return r.why
}
