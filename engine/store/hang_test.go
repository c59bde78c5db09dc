package store_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/store"
)

// proposeLater proposes a node in the background.
func proposeLater(ctx context.Context, m *member, name string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := m.store().Propose(ctx, putNode(name))
		result <- err
	}()
	return result
}

// A leader whose write never returns is replaced, and follows its successor once the write has returned.
func TestLeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	t.Parallel()
	g, disks := newSlowGroup(t, quick, "a", "b", "c")
	old := g.leader(t)
	release := disks.block(old)
	defer release()
	lost := proposeLater(t.Context(), old, "lost")
	eventually(t, func() bool { return !old.store().Leads() })
	require.ErrorIs(t, <-lost, store.ErrLost)
	require.ErrorContains(t, old.store().Hang(), "its disk hangs: a write to the raft log in "+old.dir)
	g.put(t, "meanwhile")
	g.awaitFollowing(t, old)

	release()
	g.converge(t)
	eventually(t, func() bool { return old.store().Trouble() == nil && old.store().Hang() == nil })
}

// If the writes of all engines take long, the leader stays, and its proposals succeed.
func TestSlowDisksEverywhereCauseNoElection(t *testing.T) {
	t.Parallel()
	var isSlow atomic.Bool
	var waiting atomic.Int32
	finish := make(chan struct{})
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	g := newGroup(t, patient)
	g.fail = func() error {
		if isSlow.Load() {
			waiting.Add(1)
			<-finish
		}
		return nil
	}
	for _, id := range []string{"a", "b", "c"} {
		g.add(t, id)
	}
	g.form(t)
	g.put(t, "before")
	leader := g.leader(t)
	_, end := leader.store().LogRange()
	for _, m := range g.all { // no write may be in progress when the disks become slow
		eventually(t, func() bool { _, last := m.store().LogRange(); return last == end })
	}
	term := leader.store().Term()
	isSlow.Store(true)
	proposed := proposeLater(t.Context(), leader, "slow")
	// The leader asks one engine after the other, so the first one has failed its probe by then.
	eventually(t, func() bool { return waiting.Load() == 3 || !leader.store().Leads() })
	for _, m := range g.all {
		eventually(t, func() bool { return m.store().Hang() != nil })
		assert.NoError(t, m.store().Trouble())
	}
	assert.False(t, leader.store().CanOthersWrite())
	assert.EqualValues(t, 3, waiting.Load(), "probes must not pile up on a slow disk")
	release()
	require.NoError(t, <-proposed)
	assert.Equal(t, term, leader.store().Term())

	// If writes are only slow at times, a probe may be fast. That isn't enough so soon after a slow one.
	assert.False(t, leader.store().CanOthersWrite())
}

// A follower and a lone engine know that their disk hangs. The lone one keeps its proposal, as nobody could do better.
func TestHangingDiskIsKnown(t *testing.T) {
	t.Parallel()
	for name, ids := range map[string][]string{"alone": {"a"}, "follower": {"a", "b", "c"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, disks := newSlowGroup(t, patient, ids...)
			leader := g.leader(t)
			sick := append(g.others(leader), leader)[0]
			release := disks.block(sick)
			defer release()
			proposed := proposeLater(t.Context(), leader, "slow")
			eventually(t, func() bool { return sick.store().Hang() != nil })
			release()
			require.NoError(t, <-proposed)
			eventually(t, func() bool { return sick.store().Hang() == nil })
		})
	}
}

// A leader that has resigned doesn't name the one before it, or agents would be sent in circles during the election.
func TestResignedLeaderForgetsItsPredecessor(t *testing.T) {
	t.Parallel()
	g, disks := newSlowGroup(t, patient, "a", "b", "c")
	first := g.leader(t)
	second := g.others(first)[0]
	eventually(t, func() bool { return first.store().TransferTo(t.Context(), second.id) == nil })
	g.put(t, "before")
	release := disks.block(second)
	defer release()
	require.ErrorIs(t, <-proposeLater(t.Context(), second, "lost"), store.ErrLost)
	eventually(t, func() bool { return !second.store().Leads() })
	id, _ := second.store().Leader()
	assert.Empty(t, id)
}
