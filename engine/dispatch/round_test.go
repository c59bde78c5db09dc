package dispatch

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api/packed"
	"orch/engine/control/loop"
	"orch/engine/state"
)

// readOnly is a Store that only has views.
type readOnly struct {
	loop.Store
	of *state.State
}

func (r readOnly) View() state.View { return r.of.View() }

// A session that sends nothing for long has a bounded outbox, and then catches up, also with what was dropped from it.
func TestStalledSessionCatchesUp(t *testing.T) {
	f := newFed(t, "n")
	d := &Dispatcher{Store: readOnly{of: f.State}}
	feed := d.start()
	s := &session{node: "n", appliesTable: true, readsPacked: true, outbox: outbox{allTasks: true}}
	d.sessions["n"] = s
	d.requestFullTable(s)
	deploy := func(name string) {
		f.changes = nil
		f.deploy("s", service(name, "x", "n"))
		require.NoError(t, f.Advance(time.Minute))
		d.round(feed, loop.News{Changes: f.changes})
	}
	table, assigned, known := &mirror{}, map[string]bool{}, &delivered{}
	receive := func(want string) {
		for _, m := range d.messages(s, known) {
			m, err := packed.Unpack(m)
			require.NoError(t, err)
			if e := m.GetEndpoints(); e != nil {
				table.take(e)
			}
			for _, as := range m.GetAssignments().GetTasks() {
				assigned[as.TaskId] = true
			}
			for _, id := range m.GetAssignments().GetRemoved() {
				delete(assigned, id)
			}
		}
		require.Equal(t, map[string]bool{want: true}, assigned)
		require.Equal(t, []string{want}, slices.Collect(maps.Keys(table.endpoints)))
	}
	deploy("old")
	receive("s/old.1#1")

	deploy("new")
	// Tasks that come and go between two rounds.
	brief := proto.CloneOf(f.State.View().Task("s/new.1#1"))
	brief.Id = "s/new.2#1"
	churn := []state.Change{{Deltas: slices.Repeat([]state.Delta{{Before: brief}}, maxQueuedTasks/maxQueuedUpdates+1)}}
	for range maxQueuedUpdates + 10 {
		d.round(feed, loop.News{Changes: churn})
		require.LessOrEqual(t, len(s.tables), maxQueuedUpdates+1)
		require.LessOrEqual(t, len(s.tasks), maxQueuedTasks)
	}
	require.True(t, s.allTasks)
	require.Less(t, len(s.tables), 20)
	require.Less(t, d.Followed().Applied, brief.Epoch, "the node is still waited for")
	receive("s/new.1#1")
}
