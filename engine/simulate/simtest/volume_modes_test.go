package simtest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// copyState is what has become of a copy on node c, and what a task that needs it waits for.
type copyState struct {
	before, after func(*trial) // the first release
	wait          string
}

var copyStates = map[string]copyState{
	"reported":      {},
	"stack removed": {after: func(r *trial) { r.check(r.SetStack(stack, "remove")) }},
	"node down":     {after: func(r *trial) { r.check(r.NodeDown("c")) }, wait: "is down"},
	"missing":       {after: func(r *trial) { r.oracle.Destroy("c", "") }, wait: "orch volume abandon"},
	"only reported as empty, and stack removed": {
		before: func(r *trial) {
			r.Committed = func(v state.View, deltas []state.Delta) error {
				r.DelayReports("c", v.CopyOn(volumeID("data"), "c").GetEmpty())
				return r.committed(v, deltas)
			}
		},
		after: func(r *trial) {
			r.check(r.SetStack(stack, "remove"))
			r.run(time.Minute, 0)
			if !r.State.View().CopyOn(volumeID("data"), "c").GetEmpty() {
				r.check(fmt.Errorf("the row doesn't say that the copy is empty"))
			}
		},
	},
}

// TestEveryChangeOfModeKeepsData starts with one copy on node c, where a task without data would go last. Whatever the
// next release makes of its service, and whatever is known about the copy, a task gets it or waits for it. The oracle
// sees to it that none writes beside its predecessor.
func TestEveryChangeOfModeKeepsData(t *testing.T) {
	for _, from := range []string{"db x1", "db x2", "db global", "db job"} {
		for _, to := range []string{"db x1", "db x2", "db global", "db job", "pg x1", "pg x2", "pg global", "pg job"} {
			for _, copies := range []string{"", api.CopiesOne, api.CopiesPerNode} {
				for name, s := range copyStates {
					if copies != api.CopiesOne || !strings.Contains(from+to, "global") { // that is invalid
						t.Run(fmt.Sprintf("%s to %s/%s/%s", from, to, copies, name), func(t *testing.T) {
							changeMode(t, from, to, copies, s)
						})
					}
				}
			}
		}
	}
}

func changeMode(t *testing.T, from, to, copies string, s copyState) {
	r := newTrial(t, simulate.New())
	step := func(do func(*trial)) {
		if do != nil {
			do(r)
			r.run(time.Minute, 0)
		}
	}
	apply := func(text, image string, constraints ...string) {
		name, mode, _ := strings.Cut(text, " ")
		next := &api.StackSpec{Name: stack}
		svc := mounting(t, next, name, map[string]int32{"x1": 1, "x2": 2}[mode], "data")
		if svc.Replicas == 0 {
			svc.Mode = mode
		}
		if mode == api.ModeJob {
			svc.Job = &api.JobPolicy{Completions: 1, Parallelism: 1}
		}
		svc.Task.Image, svc.Placement = image, &api.Placement{Constraints: constraints}
		svc.Update, next.Volumes[0].Copies = &api.RolloutPolicy{Order: api.OrderStopFirst}, copies
		_, err := r.Apply(next, "run")
		r.check(err)
		r.run(10*time.Second, 0)
	}
	step(s.before)
	apply(from, "v1", "node.hostname == c")
	data := r.oracle.Named("c", "orch_app_data")[0]
	step(s.after)
	r.Hold("app/db.", api.TaskState_TASK_STATE_STOPPED)
	apply(to, "v2")
	r.World.EndHold("app/db.")
	r.run(10*time.Second, 0)

	v := r.State.View()
	if s.wait == "" {
		r.checkRunning()
		writer := v.Task(data.Writes[len(data.Writes)-1].By)
		require.Equal(t, "v2", v.Version(writer.GetServiceId(), writer.GetVersion()).GetTask().GetImage(), r.Show())
		return
	}
	require.Contains(t, r.Show(), s.wait)
	if hasMoreCopies := strings.HasSuffix(to, "x2") && copies != api.CopiesOne; !hasMoreCopies &&
		!strings.HasSuffix(to, "global") {
		require.Empty(t, slices.Concat(r.oracle.Named("a", data.Name), r.oracle.Named("b", data.Name)), r.Show())
	}
}
