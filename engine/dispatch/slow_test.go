package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASlowTaskStaysInTheTable(t *testing.T) {
	for _, network := range []string{"x", ""} {
		const id = "s/db.1#1"
		w, db := newFed(t, "a", "b"), service("db", network, "a")
		db.Ports[0].Publish = 5432
		w.deploy("s", db)
		w.settle()
		isSlow := func() bool {
			require.NoError(t, w.Settle())
			require.Contains(t, w.round(len(w.changes)), "b")
			v := w.State.View()
			return endpointOf(v, v.Task(id)).GetSlow()
		}
		w.SetSlow(id)
		require.True(t, isSlow())
		w.SetReady(id, false)
		require.False(t, isSlow(), "it responds with an error")
		w.SetSlow(id)
		require.True(t, isSlow())
		w.SetReady(id, true)
		require.False(t, isSlow())
	}
}
