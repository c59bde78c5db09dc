package reconcile_test

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// After each log entry, and however far the nodes lag, skipping slots doesn't change a plan.
func TestSkippedSlotsChangeNoPlan(t *testing.T) {
	text := func(p *reconcile.Plan) string { return fmt.Sprint(p.Changes, p.Place, p.Moves, p.Spare, p.Wake) }
	rapid.Check(t, func(t *rapid.T) {
		w, focus := simtest.New(), map[string]*reconcile.Focus{}
		w.Break("bad", "it broke", -1, -1)
		w.Committed = func(v state.View, deltas []state.Delta) error {
			for _, d := range deltas {
				if task, is := cmp.Or(d.After, d.Before).(*api.Task); is {
					focus[task.ServiceId].Touch(task.SlotId)
				} else {
					clear(focus)
				}
			}
			followed := state.NodeProgress{Applied: v.Index() - rapid.Uint64Range(0, v.Index()).Draw(t, "lag")}
			for _, svc := range v.Services() {
				got := reconcile.Service(v, svc, followed, w.Now, focus[svc.Id])
				require.Equal(t, text(reconcile.AllSlots(v, svc, followed, w.Now)), text(got))
				focus[svc.Id] = got.Focus
			}
			return nil
		}
		// A stop-first update of a service with a port depends on how many other slots are in rotation.
		require.NoError(t, w.NodeUp(&api.Node{Id: "first"}))
		for i := range rapid.IntRange(1, 25).Draw(t, "events") {
			if i%8 == 0 {
				_, err := w.Apply(&api.StackSpec{Name: "ports", Services: []*api.ServiceSpec{{
					Name: "web", Mode: api.ModeReplicated, Replicas: 3, Ports: []*api.PortSpec{{Target: 80}},
					Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: fmt.Sprint("v", i)},
					Update: &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1"},
				}}}, "run")
				require.NoError(t, err)
			}
			require.NoError(t, simtest.RandomEvent(t, w))
			require.NoError(t, w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds"))*time.Second))
		}
	})
}

// Slots of global services are named after nodes, and so may sort otherwise than their tasks.
func TestOddNodeNames(t *testing.T) {
	w := simtest.New()
	for i, name := range []string{"a", "a b", "a#0", "a-b"} {
		require.NoError(t, w.NodeUp(&api.Node{Id: fmt.Sprint(i), Name: name}))
	}
	_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeGlobal, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
	}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.Len(t, w.State.View().Tasks(), 4)
	require.Len(t, w.State.View().TasksIn("s/web.a"), 1)
}

// A skipped task serves before the nodes have applied its epoch, so it keeps no task of the former mode running.
func TestSkippedSlotInANewMode(t *testing.T) {
	w := simtest.New()
	apply := func(mode string, replicas int32, constraints ...string) {
		_, err := w.Apply(&api.StackSpec{
			Name: "app", Volumes: []*api.VolumeSpec{{Name: "data"}},
			Services: []*api.ServiceSpec{{
				Name: "db", Mode: mode, Replicas: replicas, Placement: &api.Placement{Constraints: constraints},
				Ports:  []*api.PortSpec{{Target: 80}},
				Update: &api.RolloutPolicy{Order: api.OrderStopFirst, MinAvailable: "2"},
				Task: &api.TaskSpec{
					Runtime: api.RuntimeDocker, Image: "v1",
					Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}},
				},
			}},
		}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	apply(api.ModeGlobal, 0, "node.hostname == a")
	w.Committed = func(v state.View, _ []state.Delta) error {
		svc, lagging := v.Service("app/db"), state.NodeProgress{}
		require.Equal(t, reconcile.AllSlots(v, svc, lagging, w.Now).Changes.String(),
			reconcile.Service(v, svc, lagging, w.Now, nil).Changes.String())
		return nil
	}
	apply(api.ModeReplicated, 2)
	require.False(t, state.Live(w.State.View().Task("app/db.a#1")), w.Show())
}
