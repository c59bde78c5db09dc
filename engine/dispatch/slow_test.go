package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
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

func TestASlowTaskServesWhileItsDockerHangs(t *testing.T) {
	w := newFed(t, "a")
	w.deploy("s", service("db", "x", "a"))
	w.settle()
	require.True(t, w.SetSlow("s/db.1#1"))
	require.NoError(t, w.Settle())
	v := w.State.View()
	task := proto.CloneOf(v.Task("s/db.1#1"))
	task.Unreachable = true
	require.False(t, endpointOf(v, task).Slow, "its node is down")
	task.Status.UnobservedSince = timestamppb.Now()
	require.True(t, endpointOf(v, task).Slow)
	require.True(t, endpointOf(v, task).Unreachable)
}
