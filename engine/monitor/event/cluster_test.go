package event_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/state"
)

func TestEachNewAccessOfAnOperatorIsAnEvent(t *testing.T) {
	ann := &api.Operator{Role: api.RoleDeploy, KeyDigest: "a"}
	for name, after := range map[string]*api.Operator{
		"another role":  {Role: api.RoleAdmin, KeyDigest: "a"},
		"another key":   {Role: api.RoleDeploy, KeyDigest: "b"},
		"another login": {Role: api.RoleDeploy, KeyDigest: "b", OtherKeys: []string{"a"}},
	} {
		require.Len(t, event.Describe(state.Delta{Before: ann, After: after}), 1, name)
	}
}
