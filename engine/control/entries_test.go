package control_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/simulate/simtest"
)

// TestAdvancesAreBounded checks that an entry takes no further advance of a rollout once it has 2,000 rows.
func TestAdvancesAreBounded(t *testing.T) {
	w := simtest.New()
	replaced := 0
	w.Planned = func(p control.Pass) {
		for _, entry := range p.Changes {
			rows := 0
			for _, advance := range entry.Rollouts {
				require.Less(t, rows, 2000)
				rows += 1 + len(advance.Slots)
				replaced += len(advance.Slots)
			}
		}
	}
	for _, image := range []string{"v1", "v2"} {
		for _, stack := range []string{"a", "b", "c"} {
			svc := &api.ServiceSpec{
				Name: "web", Mode: "replicated", Replicas: 1000, Task: &api.TaskSpec{Runtime: "docker", Image: image},
				Update: &api.RolloutPolicy{Parallelism: "100%"},
			}
			_, err := w.Apply(&api.StackSpec{Name: stack, Services: []*api.ServiceSpec{svc}}, "run")
			require.NoError(t, err)
		}
		require.NoError(t, w.Settle())
	}
	require.GreaterOrEqual(t, replaced, 3000)
}
