package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestARollbackKeepsASecretFixed(t *testing.T) {
	h := newHistory(t)
	for _, advice := range []string{"", "ask Ann"} {
		stack := &api.StackSpec{
			Name:    "app",
			Secrets: []*api.SecretSpec{{Name: "pw", Generate: 16, Fixed: advice != "", FixedAdvice: advice}},
			Services: []*api.ServiceSpec{{
				Name: "db", Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{},
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db", Env: map[string]string{"A": advice}},
			}},
		}
		h.commit(h.b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: stack}}))
	}
	h.commit(h.b.Rollback(t.Context(), "app", 1))
	require.ErrorContains(t, CheckFixed(h.b.View(), "app", "pw", "another"), "forbids its rotation: ask Ann")
}
