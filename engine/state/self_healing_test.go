package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// An upgrade must restart no task, and neither may a scale that follows it.
func TestSelfHealingBeginsWithADeployment(t *testing.T) {
	s := state.New()
	index := uint64(0)
	healsAfter := func(set uint32, bundle *api.Bundle) bool {
		release := &api.Release{Stack: "app", Spec: &api.StackSpec{Name: "app"}}
		put := &api.PutRelease{Release: release, Bundle: bundle, BaseRelease: index}
		index++
		command := &api.Command{Version: set, Kind: &api.Command_PutRelease{PutRelease: put}}
		require.NoError(t, s.Apply(index, command).Err)
		return s.View().Stack("app").SelfHealing
	}
	playbook := &api.Bundle{Hash: "b"}
	require.False(t, healsAfter(14, playbook))
	require.False(t, healsAfter(15, nil))
	require.True(t, healsAfter(15, playbook))
	require.True(t, healsAfter(15, nil))
}
