package event_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/state"
)

func TestAnOperatorIsOnlyAddedWithNewRights(t *testing.T) {
	ann := &api.Operator{Role: api.RoleDeploy, KeyDigest: "a"}
	for name, c := range map[string]struct {
		before, after any
		events        int
	}{
		"new":           {nil, ann, 1},
		"another role":  {ann, &api.Operator{Role: api.RoleAdmin, KeyDigest: "a"}, 1},
		"other stacks":  {ann, &api.Operator{Role: api.RoleDeploy, KeyDigest: "a", Stacks: []string{"shop"}}, 1},
		"another login": {ann, &api.Operator{Role: api.RoleDeploy, KeyDigest: "b", OtherKeys: []string{"a"}}, 0},
	} {
		require.Len(t, event.Describe(state.Delta{Before: c.before, After: c.after}), c.events, name)
	}
}
