package outbound_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/outbound"
)

func TestBlocksLinkLocal(t *testing.T) {
	require.True(t, outbound.BlocksLinkLocal(cluster(t), "a-shop"))
	require.False(t, outbound.BlocksLinkLocal(cluster(t), "b"), "an admin's stack")
	require.False(t, outbound.BlocksLinkLocal(cluster(t, "link-local"), "a-shop"))

	s := clusterState(t)
	blocksAfter := func(set uint32) bool {
		put := &api.PutRelease{
			Release: &api.Release{Stack: "a-old", ConfinedTo: "team-a", Spec: &api.StackSpec{Name: "a-old"}},
			Bundle:  &api.Bundle{Hash: "b"}, BaseRelease: s.View().Stack("a-old").GetRelease(),
		}
		command := &api.Command{Version: set, Kind: &api.Command_PutRelease{PutRelease: put}}
		require.NoError(t, s.Apply(s.View().Index()+1, command).Err)
		return outbound.BlocksLinkLocal(s.View(), "a-old")
	}
	require.False(t, blocksAfter(14), "an upgrade cuts no stack off")
	require.True(t, blocksAfter(15))
}
