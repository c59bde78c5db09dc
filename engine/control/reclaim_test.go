package control_test

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// halves returns a stack with the service web, each of whose tasks takes half of a node.
func halves(w *simulate.World, stack string, replicas int) *api.StackSpec {
	return &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeReplicated, Replicas: int32(replicas), Ports: []*api.PortSpec{{Target: 80}},
		Update: &api.RolloutPolicy{Order: api.OrderStartFirst},
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "v1", Drain: durationpb.New(10 * time.Second),
			Resources: &api.Resources{Memory: w.State.View().Nodes()[0].Facts.Memory / 2},
		},
	}}}
}

func runFor(t *testing.T, w *simulate.World, s *api.StackSpec, d time.Duration) {
	_, err := w.Apply(s, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(d))
}

// scaleAway starts tasks of busy/web whose requests never end, and scales them away a second before it returns.
func scaleAway(t *testing.T, w *simulate.World, tasks int) {
	runFor(t, w, halves(w, "busy", tasks), time.Minute)
	busy := halves(w, "busy", 1)
	busy.Services[0].Autoscale = &api.AutoscaleSpec{Max: int32(tasks), Policy: "app.star:policy"}
	runFor(t, w, busy, time.Minute)
	f := state.NodeProgress{Applied: math.MaxUint64, InFlight: map[string]uint32{}}
	for _, task := range w.State.View().TasksOf("busy/web") {
		f.InFlight[task.Id] = 1
	}
	w.Followed = func() state.NodeProgress { return f }
	require.NoError(t, simtest.SetScale(w, "busy/web", api.ScaleSleep, 0)) // at an operator's 0, none would linger
	require.NoError(t, w.Advance(time.Second))
}

func TestALingeringTaskForcesNoUpdateToStopFirst(t *testing.T) {
	for _, after := range []time.Duration{0, time.Minute} {
		w := simtest.New()
		addNodes(t, w, "a")
		runFor(t, w, halves(w, "shop", 1), time.Minute)
		scaleAway(t, w, 1)
		require.NoError(t, w.Advance(after))
		update := halves(w, "shop", 1)
		update.Services[0].Task.Image = "v2"
		w.Hold("shop/web.1#2", api.TaskState_TASK_STATE_RUNNING)
		runFor(t, w, update, 20*time.Second)
		require.True(t, state.Serving(w.State.View().Task("shop/web.1#1")), "the old task serves")
		require.Equal(t, "a", w.State.View().Task("shop/web.1#2").NodeId)
	}
}

func TestAWakeThatWaitsForAScaledAwayTaskHasNoProblem(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a")
	shop := halves(w, "shop", 1)
	shop.Services[0].Autoscale = &api.AutoscaleSpec{Max: 1}
	runFor(t, w, shop, time.Minute)
	require.NoError(t, simtest.SetScale(w, "shop/web", api.ScaleSleep, 0))
	scaleAway(t, w, 2)
	w.Committed = func(v state.View, _ []state.Delta) error {
		require.Empty(t, control.NextStart(v, v.Service("shop/web"), w.Now).GetProblem())
		return nil
	}
	require.NoError(t, simtest.SetScale(w, "shop/web", api.ScaleWake, 0))
	require.NoError(t, w.Advance(time.Minute))
	require.Equal(t, 1, w.Serving("shop/web"))
	require.True(t, slices.ContainsFunc(w.State.View().TasksOf("busy/web"), state.IsLingering), "one is enough")
}

func TestAScaledAwayTaskIsNotReadyWhenItsSlotReturns(t *testing.T) {
	for _, after := range []time.Duration{0, time.Minute} {
		for _, order := range []string{api.OrderStopFirst, api.OrderStartFirst} {
			w := simtest.New()
			addNodes(t, w, "a")
			scaleAway(t, w, 1)
			require.NoError(t, w.Advance(after))
			w.Committed = func(v state.View, _ []state.Delta) error {
				s := status.Service(v, v.Service("busy/web"), w.Now)
				if s.Want > 0 && !slices.ContainsFunc(v.TasksOf("busy/web"), state.Serving) {
					require.False(t, s.Converged || s.Ready > 0, "%s after %s: %v", order, after, s)
				}
				return nil
			}
			again := halves(w, "busy", 1)
			again.Services[0].Update.Order = order
			runFor(t, w, again, time.Minute)
			require.Equal(t, 1, w.Serving("busy/web"))
		}
	}
}

func TestAnElectionDoesNotKeepATaskFromLingering(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a")
	scaleAway(t, w, 1)
	w.Followed = func() state.NodeProgress { return state.NodeProgress{} } // no node has reported to the new leader
	require.NoError(t, w.Advance(20*time.Second))
	require.True(t, state.IsLingering(w.State.View().Task("busy/web.1#1")))
}

func TestReadsOfReclaimingGrowLinearly(t *testing.T) {
	readsOn := func(nodes int) int64 {
		w := simtest.New()
		w.Quick = true
		for i := range nodes {
			addNodes(t, w, fmt.Sprint("n", i))
		}
		scaleAway(t, w, 2*nodes)
		require.NoError(t, w.Advance(time.Minute))
		var n atomic.Int64
		w.State = w.State.View().Metered(&n).Fork()
		runFor(t, w, halves(w, "shop", nodes), time.Minute)
		require.Equal(t, nodes, w.Serving("shop/web"))
		require.Len(t, w.State.View().TasksOf("busy/web"), nodes)
		return n.Load()
	}
	require.Less(t, readsOn(200), 5*readsOn(50))
}
