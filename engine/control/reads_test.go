package control_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/script"
	"orch/engine/simulate"
	"orch/engine/state"
)

// crowded returns a cluster that runs services.
func crowded(t testing.TB, nodes, services int, replicas int32) *simulate.World {
	w := script.New()
	w.Quick = true
	for i := range nodes {
		require.NoError(t, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i)}))
	}
	stack := &api.StackSpec{Name: "app"}
	for i := range services {
		stack.Services = append(stack.Services, &api.ServiceSpec{
			Name: fmt.Sprint("s", i), Mode: api.ModeReplicated, Replicas: replicas,
			Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}},
		})
	}
	_, err := w.Apply(stack, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.Equal(t, api.OutcomeSucceeded, w.State.View().Release("app", 1).Outcome)
	return w
}

// reads returns how many rows Apply and Plan read for a command and for all that follows from it.
func reads(t *testing.T, w *simulate.World, c *api.Command) int64 {
	var n atomic.Int64
	dirty := control.NewDirty(w.State.View())
	plan := func() control.Pass {
		world := control.World{Followed: state.Everywhere, Focus: dirty.Focus()}
		pass := control.Plan(w.State.View(), dirty.Take(w.Now), world, w.Now)
		dirty.Note(pass)
		return pass
	}
	plan()
	w.State = w.State.View().Metered(&n).Fork()
	for queue := []*api.Command{c}; len(queue) > 0; queue = queue[1:] {
		r, err := w.Propose(queue[0])
		require.NoError(t, err)
		dirty.Changed(w.State.View(), []state.Change{{Deltas: r.Deltas}})
		for _, changes := range plan().Changes {
			queue = append(queue, &api.Command{Kind: &api.Command_Changes{Changes: changes}})
		}
	}
	return n.Load()
}

// An event takes the same work, however many nodes, services and tasks it doesn't concern, also in its own service.
func TestReadsOfAnEvent(t *testing.T) {
	t.Run("tasks", func(t *testing.T) { sameReads(t, size{5, 3, 10}, size{5, 200, 10}, size{5, 3, 1000}) })
	t.Run("nodes", func(t *testing.T) { sameReads(t, size{50, 10, 10}, size{500, 100, 10}) })
}

type size struct{ nodes, services, replicas int }

func sameReads(t *testing.T, sizes ...size) {
	var crash, join []int64
	for _, size := range sizes {
		w := crowded(t, size.nodes, size.services, int32(size.replicas))
		task := w.State.View().Task("app/s1.1#1")
		failed := &api.TaskStatus{TaskId: task.Id, State: api.TaskState_TASK_STATE_FAILED}
		crash = append(crash, reads(t, w, &api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{
			Reports: []*api.ReportStatus{{NodeId: task.NodeId, Statuses: []*api.TaskStatus{failed}}},
		}}}))
		require.NotEmpty(t, w.State.View().Task("app/s1.1#2").GetNodeId(), "it is replaced")
		node := &api.Node{Id: "new", Name: "new"}
		join = append(join, reads(t, w, &api.Command{Kind: &api.Command_PutNode{PutNode: node}}))
	}
	require.Positive(t, min(crash[0], join[0]))
	require.Equal(t, slices.Min(crash), slices.Max(crash), "a task crashes")
	require.Equal(t, slices.Min(join), slices.Max(join), "a node joins")
}

// Steps are found among many, also those that remove services.
func TestStepsOfALargeRelease(t *testing.T) {
	w := crowded(t, 2, 40, 10)
	next := simulate.Older(w.State.View().Release("app", 1).Spec)
	next.Services = next.Services[10:30]
	_, err := w.Apply(next, "run")
	require.NoError(t, err)
	r := w.State.View().Release("app", 2)
	require.Len(t, r.Steps, 40)
	for _, step := range r.Steps {
		require.Same(t, step, state.Step(r, step.Service))
		require.Nil(t, state.Step(r, step.Service+"x"))
	}
}

// BenchmarkRestore reads the snapshot of 100,000 tasks, as an engine does when it starts.
func BenchmarkRestore(b *testing.B) {
	var snapshot bytes.Buffer
	require.NoError(b, crowded(b, 100, 10_000, 10).State.View().WriteSnapshot(&snapshot))
	for b.Loop() {
		require.NoError(b, state.New().Restore(bytes.NewReader(snapshot.Bytes())))
	}
}
