package state

import (
	"fmt"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// State is the replicated state. Its zero value can't be used, see New.
type State struct {
	mu    sync.RWMutex
	db    *rows.DB
	index uint64
}

// New returns an empty state.
func New() *State { return &State{db: schema.Empty()} }

// Fork returns a state that starts as the view and changes independently. It copies nothing.
func (v View) Fork() *State { return &State{db: v.db, index: v.index} }

// View returns the current state.
func (s *State) View() View {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return View{s.db, s.index}
}

// Delta is one row that an entry changed: Before is nil for a new row, After for a deleted one.
// Both are messages of engine/api of the same type.
type Delta = rows.Change

// Change is what one log entry changed.
type Change struct {
	Index  uint64
	Time   time.Time // of the entry
	Deltas []Delta
}

// Result is the outcome of a log entry. Err is part of the replicated outcome.
type Result struct {
	Err     error
	Release uint64 // PutRelease: the new release's number
	Deltas  []Delta
}

// Apply applies the log entry at index. It never panics on the contents of a command: one that is
// refused leaves the state unchanged.
func (s *State) Apply(index uint64, c *api.Command) Result {
	if c == nil || c.Version > CommandSet {
		return s.refuse(index, fmt.Errorf("entry %d is of command set %d; this engine knows %d: upgrade it",
			index, c.GetVersion(), CommandSet))
	}
	txn := s.db.Begin() // needs no lock, because only Apply and Restore replace s.db, and they never overlap
	w := &writer{View: View{txn.DB, index}, txn: txn, now: c.Time, set: c.Version, strings: interner{}}
	if err := w.applyCommand(c); err != nil {
		return s.refuse(index, err)
	}
	if w.mayChangeRoutes {
		w.pruneMaintenance()
	}
	w.audit(c.Audit)
	db, deltas := txn.Commit()
	s.mu.Lock()
	s.db, s.index = db, index
	s.mu.Unlock()
	return Result{Release: w.release, Deltas: deltas}
}

// refuse advances the index past an entry that changes no row.
func (s *State) refuse(index uint64, err error) Result {
	s.mu.Lock()
	s.index = index
	s.mu.Unlock()
	return Result{Err: err}
}

// Refusal is the error of an entry that was refused; it is the same on every engine.
type Refusal struct {
	Kind RefusalKind
	Text string
}

// Error implements error.
func (r *Refusal) Error() string { return r.Text }

// RefusalKind says how callers can respond to a refusal.
type RefusalKind int

const (
	Invalid  RefusalKind = iota // the command makes no sense
	Stale                       // the rows that it was based on have changed: read them again
	NotFound                    // it refers to a row that doesn't exist
	InUse                       // another row still needs what it would remove
)

func refuse(kind RefusalKind, format string, args ...any) error {
	return &Refusal{kind, fmt.Sprintf(format, args...)}
}
