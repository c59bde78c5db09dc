package dispatch

import (
	"context"
	"testing"
	"testing/synctest"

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

func TestAnEarlyHelloIsNotRefusedForThePreviousTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Dispatcher{Store: emptyStore{}}
		firstTerm, stepDown := context.WithCancel(t.Context())
		d.start()
		stepDown()
		d.reports.run(firstTerm, d.Store)

		d.start()
		result := make(chan error, 1)
		report := &api.ReportStatus{NodeId: "a", Statuses: []*api.TaskStatus{{TaskId: "shop/web.1#1"}}}
		go func() { result <- d.reports.enqueueAndWait(t.Context(), report) }()
		synctest.Wait()
		go d.reports.run(t.Context(), d.Store)
		require.NoError(t, <-result)
	})
}
