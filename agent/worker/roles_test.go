package worker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/types/known/durationpb"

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

// A role that comes back counts as the newest claim, and takes the connections away from the task that has it now.
func TestARoleNeedsAPassingProbeAfterAnOutage(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as("a", func(a *api.Assignment) {
			a.Spec.Roles = []*api.Role{{Name: "primary", Check: &api.HealthCheck{
				Type: api.HealthCmd, Command: []string{"echo", "ok"}, Interval: durationpb.New(time.Second), Retries: 9,
			}}}
		}))
		afterOutage := func(fails bool) []string {
			o.settle(time.Minute)
			assert.NotEmpty(t, o.known["a"].Roles)
			o.set(goDown)
			o.settle(time.Minute)
			assert.Empty(t, o.known["a"].Roles)
			o.exits.Store(fails)
			o.set(comeUp)
			o.settle(5 * time.Second)
			assert.Nil(t, o.known["a"].UnobservedSince)
			return o.known["a"].Roles
		}
		assert.NotEmpty(t, afterOutage(false))
		assert.Empty(t, afterOutage(true))
	})
}

func TestAStartPeriodDoesNotBeginAgainWithTheAgent(t *testing.T) {
	outageBubble(t, func(o *outage) {
		patient := func(a *api.Assignment) {
			a.Spec.Health = &api.HealthCheck{
				Type: api.HealthTCP, Interval: durationpb.New(time.Second), StartPeriod: durationpb.New(time.Hour),
			}
			a.Spec.Roles = []*api.Role{{Name: "primary", Check: a.Spec.Health}}
		}
		o.assign(true, as("a", patient))
		o.settle(time.Minute)
		assert.True(t, o.known["a"].Ready)
		assert.NotEmpty(t, o.known["a"].Roles)
		o.refuses.Store(true)
		o.restart()
		o.assign(true, as("a", patient, o.asReported))
		o.settle(10 * time.Second)
		assert.False(t, o.known["a"].Ready)
		assert.Empty(t, o.known["a"].Roles)
	})
}
