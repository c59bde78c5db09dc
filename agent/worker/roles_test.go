package worker_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/agent/worker"
	"orch/engine/api"
)

func TestRolesFollowTheirChecks(t *testing.T) {
	bubble(t, func(r *rig) {
		r.health["role"] = make(chan worker.Health)
		declare := func(a *api.Assignment) {
			a.Spec.Health = &api.HealthCheck{Type: "ready"}
			a.Spec.Roles = []*api.Role{{Name: "primary", Check: &api.HealthCheck{Type: "role"}}}
		}
		after := func(h worker.Health) []string {
			r.health["role"] <- h
			r.settle(0)
			return r.known["a"].Roles
		}
		primary := []string{"primary"}
		r.assign(true, as("a", declare))
		assert.Empty(t, after(worker.Health{}))
		assert.Equal(t, primary, after(worker.Health{Healthy: true}), "it needn't be ready")

		r.begin()
		r.assign(true, as("a", declare, func(a *api.Assignment) { a.Status = r.known["a"] }))
		assert.Equal(t, primary, r.known["a"].Roles, "after a restart of the agent")
		assert.Equal(t, primary, after(worker.Health{}), "after one failure")
		assert.Empty(t, after(worker.Health{GivenUp: true}))

		assert.Equal(t, primary, after(worker.Health{Healthy: true}))
		r.rt.exit("a", 1)
		r.settle(0)
		assert.Empty(t, r.known["a"].Roles, "after its end")
	})
}
