package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAWrittenDrainAfterAnUpgrade(t *testing.T) {
	s := newPolicyStack(t, spec.ByRequests)
	s.release("v1", "first")
	s.settle()
	deploy := func(bundle, planned string) *Draft {
		stack := s.stack("v1")
		stack.Services[0].FixedDrain = true
		s.Evaluator = evaluatesTo{stack}
		req := &api.ApplyRequest{Bundle: bundleWith(bundle), SpecHash: planned}
		d, err := s.evaluate(t.Context(), req)
		require.NoError(t, err)
		d.isPlan = true
		d, err = s.completePlaybook(t.Context(), d, req)
		require.NoError(t, err)
		return d
	}
	unchanged := deploy("first", "")
	require.Empty(t, unchanged.Changes)
	require.Contains(t, strings.Join(unchanged.Warnings, "\n"), `drain = "10s" of web`)

	saved := s.plan("v1", "edited").Hash()
	require.Equal(t, saved, deploy("edited", saved).Hash(), "a plan from before the upgrade still applies")

	set, err := s.Update(t.Context(), "app/web", []*api.FieldChange{{Path: "task.drain", New: "10s"}})
	require.NoError(t, err)
	require.True(t, serviceIn(set.Release, "web").FixedDrain)

	edited := deploy("edited", "")
	require.Len(t, edited.Changes, 1)
	require.Equal(t, api.EffectInPlace, edited.Changes[0].Effect)
	_, err = s.world.Propose(edited.Command("ann"))
	require.NoError(t, err)
	s.settle()
	require.True(t, s.View().Service("app/web").Spec.FixedDrain)
	require.Empty(t, deploy("edited", "").Changes)
}
