package worker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"orch/agent/worker"
	"orch/engine/api"
)

var timesOut = worker.Health{Reason: "no answer in time", Slow: true, GivenUp: true}

// isSlowAfter reports a result of the check "ready", and returns whether the task is slow then.
func (r *rig) isSlowAfter(id string, h worker.Health) bool {
	r.health["ready"] <- h
	r.settle(0)
	return r.known[id].Slow
}

func TestATaskWhoseCheckOnlyTimesOutIsSlow(t *testing.T) {
	bubble(t, func(r *rig) {
		declare := func(a *api.Assignment) { a.Spec.Health, a.Status = &api.HealthCheck{Type: "ready"}, r.known["a"] }
		once := worker.Health{Reason: "no answer in time", Slow: true}
		r.assign(true, as("a", declare))
		assert.False(t, r.isSlowAfter("a", timesOut), "it has never been ready")
		assert.False(t, r.isSlowAfter("a", worker.Health{Healthy: true}))
		assert.False(t, r.isSlowAfter("a", once), "it is still ready")
		assert.True(t, r.isSlowAfter("a", timesOut))
		r.want("a", up, false, "health check failed: no answer in time")

		known := as("a", declare)
		r.begin()
		r.assign(true, known)
		assert.True(t, r.known["a"].Slow, "a new agent leaves no gap")
		assert.True(t, r.isSlowAfter("a", worker.Health{}), "it couldn't be probed")
		assert.True(t, r.isSlowAfter("a", once))
		assert.False(t, r.isSlowAfter("a", worker.Health{Reason: "connection refused", GivenUp: true}))
		assert.True(t, r.isSlowAfter("a", timesOut))
		assert.False(t, r.isSlowAfter("a", worker.Health{Healthy: true}))
	})
}

func TestATaskIsSlowIfItsSidecarIs(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.health = &api.HealthCheck{Type: "ready"}
		unchecked := func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "none"} }
		r.assign(true, as(main, unchecked, with("logs after alone")))
		assert.False(t, r.isSlowAfter(main, timesOut))
		assert.False(t, r.isSlowAfter(main, worker.Health{Healthy: true}))
		assert.True(t, r.isSlowAfter(main, timesOut))
		assert.False(t, r.isSlowAfter(main, worker.Health{Reason: "500", GivenUp: true}))
	})
}

func TestASlowTaskOutlastsAHungRuntimeWhileItsProcessDoes(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(visible)
		o.assign(true, as("a", checked(api.HealthTCP)))
		o.set(hang)
		o.settle(time.Minute)
		o.isBusy.Store(true)
		for range 60 {
			o.settle(time.Second)
			assert.True(t, o.known["a"].Ready || o.known["a"].Slow)
		}
		o.wantUnobserved("a", up)
		o.set(func(f *fake) { f.things["a"].died = true })
		o.settle(time.Minute)
		assert.False(t, o.known["a"].Slow)
	})
}

func TestATaskSaysSinceWhenItHasBeenUnready(t *testing.T) {
	bubble(t, func(r *rig) {
		after := func(h worker.Health) *api.TaskStatus {
			r.settle(time.Minute)
			r.health["ready"] <- h
			r.settle(0)
			return r.known["a"]
		}
		r.assign(true, as("a", func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "ready"} }))
		assert.Nil(t, after(worker.Health{Healthy: true}).UnreadySince)
		since := after(timesOut).UnreadySince.AsTime()
		assert.True(t, since.After(r.known["a"].ReadySince.AsTime()))
		assert.Equal(t, since, after(worker.Health{Reason: "500", GivenUp: true}).UnreadySince.AsTime())
		assert.Nil(t, after(worker.Health{Healthy: true}).UnreadySince)
	})
}
