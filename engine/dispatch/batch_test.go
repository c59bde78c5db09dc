package dispatch

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
)

// emptyStore has no rows.
type emptyStore struct{ loop.Store }

func (emptyStore) View() state.View { return state.New().View() }

func TestFactsDoNotOutlastATerm(t *testing.T) {
	d := &Dispatcher{Store: emptyStore{}}
	d.reports.enqueueFacts("early", &api.NodeFacts{Pid: 1})
	d.reports.discardAll(context.Canceled)
	d.reports.enqueueFacts("late", &api.NodeFacts{Pid: 2}) // its session isn't closed yet
	d.start()
	_, facts, _ := d.reports.take()
	require.Empty(t, facts)
}
