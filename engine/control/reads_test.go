package control_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/internal/testneed"
)

// crowded returns a cluster whose stack app runs services, and others.
func crowded(t testing.TB, nodes, services int, replicas int32, others ...*api.ServiceSpec) *simulate.World {
	w := simtest.New()
	w.Quick = true
	for i := range nodes {
		require.NoError(t, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i)}))
	}
	stack := &api.StackSpec{Name: "app", Services: others}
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
	dirty := control.NewDirty(w.State.View().Services())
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

// An event takes the same work, however many nodes, stacks, services and tasks it doesn't concern, also in its own
// service and in those that it depends on.
func TestReadsOfAnEvent(t *testing.T) {
	testneed.Time(t)
	for name, sizes := range map[string][]size{
		"services": {{5, 0, 3, 10}, {5, 0, 200, 10}},
		"tasks":    {{5, 0, 3, 10}, {5, 0, 3, 1000}},
		"stacks":   {{5, 1, 3, 10}, {5, 50, 3, 10}},
		"nodes":    {{50, 0, 10, 10}, {500, 0, 100, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			small, large := readsOfEvents(t, sizes[0]), readsOfEvents(t, sizes[1])
			require.Equal(t, small, large)
		})
	}
}

type size struct{ nodes, stacks, services, replicas int }

// readsOfEvents returns the reads of several events in a cluster, by event.
func readsOfEvents(t *testing.T, size size) map[string]int64 {
	task := &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}}
	w := crowded(t, size.nodes, size.services, int32(size.replicas),
		&api.ServiceSpec{Name: "everywhere", Mode: api.ModeGlobal, Task: task},
		&api.ServiceSpec{Name: "client", Mode: api.ModeReplicated, Replicas: 1, Task: task,
			DependsOn: []*api.Dependency{{Service: "s2", Condition: api.ConditionReady}}})
	for i := range size.stacks {
		_, err := w.Apply(&api.StackSpec{Name: fmt.Sprint("other", i)}, "run")
		require.NoError(t, err)
	}
	require.NoError(t, w.Advance(time.Minute))
	all, before := map[string]int64{}, w.State.View()
	measure := func(event, creates string, c *api.Command) {
		w.State = before.Fork()
		all[event] = reads(t, w, c)
		require.Positive(t, all[event])
		require.NotEmpty(t, w.State.View().Task(creates).GetNodeId(), event)
	}
	for _, slot := range []string{"app/s1.1", "app/everywhere.n1", "app/client.1"} {
		task := before.Task(slot + "#1")
		failed := &api.TaskStatus{TaskId: task.Id, State: api.TaskState_TASK_STATE_FAILED}
		measure(slot+" crashes", slot+"#2", &api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{
			Reports: []*api.ReportStatus{{NodeId: task.NodeId, Statuses: []*api.TaskStatus{failed}}},
		}}})
	}
	node := proto.CloneOf(before.Node("n1"))
	node.Id, node.Name = "new", "new"
	measure("a node joins", "app/everywhere.new#1", &api.Command{Kind: &api.Command_PutNode{PutNode: node}})
	return all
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

// A snapshot of many chunks, with a row that is larger than one, is restored as it was written.
func TestRestoreLargeSnapshot(t *testing.T) {
	testneed.Time(t)
	var want, got bytes.Buffer
	require.NoError(t, crowded(t, 5, 3000, 1).State.View().WriteRaftSnapshot(&want))
	require.Greater(t, want.Len(), 1<<20)
	s := state.New()
	require.NoError(t, s.Restore(bytes.NewReader(want.Bytes())))
	require.Greater(t, proto.Size(s.View().Release("app", 1)), 128<<10)
	require.NoError(t, s.View().WriteRaftSnapshot(&got))
	require.True(t, bytes.Equal(want.Bytes(), got.Bytes()))
	require.Equal(t, 1, s.View().CountRegular("app/s1999"))
	require.Error(t, state.New().Restore(bytes.NewReader(want.Bytes()[:want.Len()/2])))
}

// BenchmarkRestore reads the snapshot of 100,000 tasks, as an engine does when it starts.
func BenchmarkRestore(b *testing.B) {
	var snapshot bytes.Buffer
	require.NoError(b, crowded(b, 100, 10_000, 10).State.View().WriteRaftSnapshot(&snapshot))
	for b.Loop() {
		require.NoError(b, state.New().Restore(bytes.NewReader(snapshot.Bytes())))
	}
}
