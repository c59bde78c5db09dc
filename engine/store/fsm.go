package store

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// fsm applies raft's log entries to the state. It implements raft.FSM.
type fsm struct {
	s *Store
	// tooNew is set once a snapshot needed a newer binary. Raft would go on with the snapshot before it, as after
	// damage, and this engine would then serve an outdated state.
	tooNew error
}

// Apply returns a *state.Result, which raft passes to Propose on the engine that has proposed the entry.
func (f *fsm) Apply(l *raft.Log) any {
	c := &api.Command{}
	if err := proto.Unmarshal(l.Data, c); err != nil {
		return &state.Result{Err: fmt.Errorf("log entry %d is invalid: %w", l.Index, err)}
	}
	r := f.s.state.Apply(l.Index, c)
	if len(r.Deltas) > 0 {
		f.s.notify(state.Change{Index: l.Index, Time: c.Time.AsTime(), Deltas: r.Deltas})
	}
	if f.s.growth.bytes.Add(int64(len(l.Data))) > compactAfter {
		f.s.growth.due.Set() // wakes Store.compact, which writes a snapshot
	}
	return &r
}

// Snapshot only takes a view. Raft writes it on another goroutine, while further entries are applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.s.growth.bytes.Store(0)
	return snapshot{f.s.View()}, nil
}

func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	if f.tooNew != nil {
		return f.tooNew
	}
	if err := f.s.state.Restore(r); err != nil {
		if _, ok := errors.AsType[*state.TooNewError](err); ok {
			f.tooNew = err
		}
		return err
	}
	f.s.notifyAll() // there are no deltas, so watchers have to look at everything
	return nil
}

type snapshot struct{ view state.View }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.view.WriteRaftSnapshot(sink); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
