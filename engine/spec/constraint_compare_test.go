package spec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAllWordsForARoleAgree(t *testing.T) {
	role := func(test string) *api.ServiceSpec {
		return &api.ServiceSpec{Placement: &api.Placement{Constraints: []string{"node.role " + test}}}
	}
	require.False(t, spec.Contradict(role("== Manager"), role("== engine")))
	require.False(t, spec.Contradict(role("== Worker"), role("== worker")))
	require.True(t, spec.Contradict(role("== Manager"), role("!= engine")))
	require.True(t, spec.Contradict(role("== Manager"), role("== Worker")))
	require.True(t, spec.Fits(role("== Manager"), &api.Node{Role: api.RoleEngine}))
}
