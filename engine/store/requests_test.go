package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/store"
)

func TestRequestsGetAnAnswerWhileTheOnlyDiskHangs(t *testing.T) {
	t.Parallel()
	g, disks := newSlowGroup(t, patient, "a")
	leader := g.leader(t)
	release := disks.block(leader)
	defer release()
	requests := store.Requests{Store: leader.store(), Timeout: time.Second}

	_, err := requests.Propose(t.Context(), putNode("lost"))
	require.ErrorIs(t, err, store.ErrLost)
	require.ErrorContains(t, err, "but the leader has not committed it within 1s: see `orch doctor`")

	eventually(t, func() bool { return leader.store().Stalled() >= requests.Timeout })
	_, err = requests.Propose(t.Context(), putNode("refused"))
	require.ErrorContains(t, err, "so it accepts no changes")
	require.NotErrorIs(t, err, store.ErrLost)

	release()
	_, err = store.Requests{Store: leader.store()}.Propose(t.Context(), putNode("later"))
	require.NoError(t, err)
	require.NotNil(t, leader.store().View().Node("lost"))
	require.Nil(t, leader.store().View().Node("refused"))
}
