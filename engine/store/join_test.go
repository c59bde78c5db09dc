package store_test

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"orch/engine/store"
)

// The first engine was once the only voter. If it is demoted and promoted again, it must not elect itself with the
// start of the log, also after a restart.
func TestJoiningEngineDoesNotStand(t *testing.T) {
	t.Parallel()
	dir, _ := written(t, sealed, 3)
	all, err := store.Entries(sealed(dir))
	require.NoError(t, err)
	last := all[len(all)-1]
	joining := func(dir string) store.Config {
		c := sealed(dir)
		c.Joins, c.Address = true, "127.0.0.1:1"
		return c
	}
	// As a leader does, it names the end of its log first, and then sends the start.
	begin := func(t *testing.T, dir string) {
		s := open(t, joining(dir))
		defer shut(t, s)
		require.False(t, s.Receive(t, last, nil))
		require.True(t, s.Receive(t, &raft.Log{}, all[:1]))
		require.Equal(t, []store.Member{{ID: "a", Address: "127.0.0.1:1", Voter: true}}, s.Members())
		require.Greater(t, s.ElectionTimeout().Hours(), 1000.0)
	}

	t.Run("until it has caught up", func(t *testing.T) {
		dir := t.TempDir()
		begin(t, dir)
		s := open(t, joining(dir))
		defer shut(t, s)
		require.Greater(t, s.ElectionTimeout().Hours(), 1000.0)
		require.False(t, s.Leads())
		require.False(t, s.Rejoining(), "its log was not damaged")
		require.True(t, s.Joining())
		require.True(t, s.Receive(t, all[0], all[1:]))
		eventually(t, s.Leads)
		eventually(t, func() bool { return !s.Joining() })
	})
	t.Run("until it is recovered", func(t *testing.T) {
		dir := t.TempDir()
		begin(t, dir)
		require.NoError(t, store.Recover(joining(dir)))
		s := open(t, joining(dir))
		defer shut(t, s)
		eventually(t, s.Leads)
	})
}
