package dispatch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
	"orch/engine/wake"
)

// smallWatcher has room for one change.
type smallWatcher struct {
	pending chan state.Change
	news    wake.Signal
}

func (w *smallWatcher) Wake() <-chan struct{} { return w.news.C() }
func (w *smallWatcher) Stop()                 {}

func (w *smallWatcher) Take() ([]state.Change, bool) { return []state.Change{<-w.pending}, false }

func TestAPauseDoesNotFillTheWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := &smallWatcher{pending: make(chan state.Change, 1)}, time.Now()
		collected := make(chan backlog)
		go func() { collected <- collect(t.Context(), w, time.Second) }()
		for i := range uint64(3) {
			require.Empty(t, w.pending)
			w.pending <- state.Change{Index: i}
			w.news.Set()
			synctest.Wait()
		}
		require.Equal(t, backlog{changes: []state.Change{{Index: 0}, {Index: 1}, {Index: 2}}}, <-collected)
		require.Equal(t, time.Second, time.Since(began))
	})
}
