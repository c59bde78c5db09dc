package control_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// Scripts go on once a service has converged, so a busy task must have ended by then, or be named.
func TestAConvergedServiceHidesNoTask(t *testing.T) {
	for name, c := range map[string]struct {
		to                         int32
		isPinned, isFixed, lingers bool
	}{
		"to 0": {}, "pinned at 0": {isPinned: true}, "a written drain": {to: 1, isFixed: true},
		"to 1": {to: 1, lingers: true}, "pinned at 1": {to: 1, isPinned: true, lingers: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := simtest.New()
			addNodes(t, w, "a", "b")
			scale := func(n int32) {
				s := halves(w, "shop", int(n))
				if s.Services[0].FixedDrain = c.isFixed; c.isPinned {
					s.Services[0].Replicas = 1
					s.Services[0].Autoscale = &api.AutoscaleSpec{Min: 1, Max: 3, Policy: "app.star:policy"}
					runFor(t, w, s, time.Minute)
					require.NoError(t, simtest.SetScale(w, "shop/web", api.ScalePin, n))
				}
				runFor(t, w, s, time.Minute)
			}
			scale(3)
			busy := map[string]uint32{"shop/web.2#1": 1, "shop/web.3#1": 1}
			w.Followed = func() state.NodeProgress {
				return state.NodeProgress{Applied: math.MaxUint64, InFlight: busy}
			}
			w.Committed = func(v state.View, _ []state.Delta) error {
				s := status.Service(v, v.Service("shop/web"), w.Now)
				require.False(t, s.Want == 0 && s.Converged && slices.ContainsFunc(v.TasksOf("shop/web"), state.Live))
				return nil
			}
			scale(2) // a task that already lingers has to stop, too
			scale(c.to)
			v := w.State.View()
			s := status.Service(v, v.Service("shop/web"), w.Now)
			require.True(t, s.Converged)
			require.Equal(t, c.lingers, slices.ContainsFunc(v.TasksOf("shop/web"), state.IsScaledAway))
			if c.lingers {
				require.Equal(t, []string{"shop/web.2#1", "shop/web.3#1"}, s.Finishing)
				require.Empty(t, s.Warning, "doctor would report it")
			}
		})
	}
}
