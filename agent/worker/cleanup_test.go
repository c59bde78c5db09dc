package worker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestCleanupLastsUntilDeletedTasksAreRemoved(t *testing.T) {
	bubble(t, func(r *rig) {
		cleanup := func() *api.NodeCleanup {
			left, err := r.w.Cleanup(&api.CleanupQuery{KeptTasks: []string{"kept"}})
			require.NoError(r, err)
			return left
		}
		require.True(r, cleanup().Networks, "it hasn't looked for leftovers yet")
		r.assign(true, as("kept"), as("deleted"))
		require.Equal(r, []string{"deleted"}, cleanup().Tasks, "it hasn't heard of the deletion yet")
		r.rt.grace = time.Second
		r.assign(true, as("kept"))
		require.Equal(r, []string{"deleted"}, cleanup().Tasks)
		r.settle(time.Minute)
		require.Empty(r, cleanup().Tasks)
		require.False(r, cleanup().Networks)
	})
}
