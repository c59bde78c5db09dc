package ingress

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestNothingIsHeldInALongOutage(t *testing.T) {
	down := &api.Route{Service: "s/web"}
	up := &api.Route{Service: "s/web", Targets: []*api.Target{{TaskId: "s/web.1#1"}}}
	stopped := &api.Route{Service: "s/web", Rule: &api.Rule{Closed: true}}
	asleep := &api.Route{Service: "s/web", Autoscaled: &api.Autoscaled{Service: "s/web", Asleep: true}}
	waking := &api.Route{Service: "s/web", Autoscaled: &api.Autoscaled{Service: "s/web"}}
	for name, c := range map[string]struct {
		before *api.Route
		lasts  time.Duration
		now    *api.Route
		want   time.Duration
	}{
		"a slow restart":        {down, 50 * time.Second, down, holdTimeout},
		"an outage":             {down, 70 * time.Second, down, 0},
		"the end of an outage":  {down, time.Hour, up, holdTimeout},
		"a task has just ended": {up, time.Hour, down, holdTimeout},
		"the stack starts":      {stopped, time.Hour, down, holdTimeout},
		"a request wakes it":    {asleep, time.Hour, waking, maxWakeHold},
		"it can't wake":         {waking, time.Hour, waking, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := new(Publisher).newBackend(c.before)
				b.set(c.before)
				<-time.After(c.lasts)
				b.set(c.now)
				require.Equal(t, c.want, b.holdFor(holdTimeout))
			})
		})
	}
}
