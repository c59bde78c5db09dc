package reconcile_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// TestComesToRest checks that whatever happens, the engine comes to rest at every instant, runs two
// tasks of a slot only in a start-first replacement, and in the end leaves no task waiting without
// a reason.
func TestComesToRest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Break("bad", "it broke", -1, -1)
		w.Committed = func(v state.View, _ []state.Delta) error { return twoOfASlot(v) }
		check := func(err error) {
			if err != nil {
				t.Fatalf("%v\n%s", err, w.Show())
			}
		}
		for range rapid.IntRange(1, 25).Draw(t, "events") {
			check(simtest.RandomEvent(t, w))
			if rapid.Bool().Draw(t, "settle") {
				check(w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second))
			}
		}
		check(w.Settle())
		if p := w.Plan(); len(p.Changes) > 0 {
			t.Fatalf("at rest, and planned %v", p.Changes)
		}
		v := w.State.View()
		for _, x := range v.Tasks() {
			if x.Status.State == api.TaskState_TASK_STATE_PENDING && phrase.Reason(x.Wait) == "" {
				t.Fatalf("%s waits without a reason", x.Id)
			}
			if x.Wait != nil && x.Wait.Since == nil {
				t.Fatalf("%s waits without a since", x.Id)
			}
		}
		explained(t, w)
		check(w.Advance(time.Hour)) // rollouts end, pauses between restarts are at their longest
		before := w.Entries
		check(w.Advance(10 * time.Minute))
		tasks := 0
		for _, svc := range w.State.View().Services() {
			tasks += len(w.State.View().SlotsOf(svc.Id))
		}
		// A task that always fails is retried once a minute.
		if n, most := w.Entries-before, 10*(1+10*tasks); n > most {
			t.Fatalf("%d entries in 10 minutes in which nothing happened, for %d slots\n%s", n, tasks, w.Show())
		}
	})
}

// twoOfASlot returns an error if a slot has more tasks than it may have.
func twoOfASlot(v state.View) error {
	for _, svc := range v.Services() {
		n, jobs := map[string]int{}, map[string]int{}
		for _, x := range v.TasksOf(svc.Id) {
			// The node of one may be down, or back, and then its successor stops.
			if state.Live(x) && !x.Hold && !x.Unreachable &&
				x.StopReasonPhrase.GetCode() != phrase.RunsOn("").Code {
				n[x.SlotId]++
				// A successor without a node stays for one more entry if its run ends just as the other's node returns.
				if x.Run > 0 && (x.NodeId != "" || state.ActiveRun(svc).GetNumber() == x.Run) {
					jobs[x.SlotId]++
				}
			}
			if x.Desired == api.TaskDesired_TASK_DESIRED_UNSPECIFIED {
				return fmt.Errorf("%s has no desired state", x.Id)
			}
		}
		for slot, n := range n {
			if n > 2 || jobs[slot] > 1 {
				return fmt.Errorf("%s has %d tasks", slot, n)
			}
		}
	}
	return nil
}

// explained checks that a slot without a live task has given up or has nothing to do.
func explained(t *rapid.T, w *simulate.World) {
	v := w.State.View()
	if v.Stack("app").GetStopped() {
		return
	}
	for _, svc := range v.Services() {
		if svc.Removed || svc.Spec.Mode == "job" {
			continue
		}
		for _, slot := range v.SlotsOf(svc.Id) {
			if slot.Removed {
				continue
			}
			var newest *api.Task
			live := false
			var all []*api.Task
			for _, x := range v.TasksOf(svc.Id) {
				if x.SlotId == slot.Id {
					live = live || state.Live(x)
					all = append(all, x)
					if newest == nil || x.Attempt > newest.Attempt {
						newest = x
					}
				}
			}
			policy := svc.Spec.Restart
			over := newest.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE && policy.Condition != "any" ||
				newest.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED && policy.Condition == "none" ||
				policy.MaxAttempts > 0 && newest != nil && len(all) > int(policy.MaxAttempts)
			if !live && !over {
				t.Fatalf("slot %s has no task, its newest is %v", slot.Id, newest)
			}
		}
	}
}

// TestStopFirstAvailability checks that no more slots of a service lack a ready task than the
// rollout's parallelism, if nothing fails.
func TestStopFirstAvailability(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
			t.Fatal(err)
		}
		n := rapid.IntRange(1, 7).Draw(t, "replicas")
		size := rapid.IntRange(1, 3).Draw(t, "parallelism")
		svc := &api.ServiceSpec{
			Name: "web", Mode: "replicated", Replicas: int32(n), Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
			Update: &api.RolloutPolicy{
				Order:       rapid.SampledFrom([]string{"stop-first", "start-first"}).Draw(t, "order"),
				Parallelism: fmt.Sprint(size),
				Monitor:     simtest.Seconds.Draw(t, "monitor"),
				Delay:       simtest.Seconds.Draw(t, "delay"),
			},
		}
		apply := func() {
			if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
				t.Fatal(err)
			}
			if err := w.Advance(time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		apply()
		w.Committed = func(v state.View, _ []state.Delta) error {
			ready, live := map[string]bool{}, map[string]int{}
			for _, x := range v.TasksOf("app/web") {
				if x.Status.Ready && x.Status.State == api.TaskState_TASK_STATE_RUNNING {
					ready[x.SlotId] = true
				}
				if state.Live(x) && !x.Hold {
					live[x.SlotId]++
				}
			}
			least := n - size
			if svc.Update.Order == "start-first" {
				least = n
			}
			if len(ready) < least {
				return fmt.Errorf("%d of %d are ready, at least %d must be", len(ready), n, least)
			}
			for slot, k := range live {
				if k > 2 || k > 1 && svc.Update.Order == "stop-first" {
					return fmt.Errorf("%s has %d tasks", slot, k)
				}
			}
			return nil
		}
		svc.Task = &api.TaskSpec{Runtime: "docker", Image: "v2"}
		apply()
		if r := w.State.View().Rollout("app/web~1"); r.GetOutcome() != "succeeded" {
			t.Fatalf("the rollout came to %q", r.GetOutcome())
		}
	})
}

// TestMovesKeepAvailability checks that whatever nodes are drained, labelled or balanced, a
// start-first service never lacks a ready task, and a stop-first one lacks no more than an update
// replaces at once. In the end no task is on a node where it may not be, unless it has the reason.
func TestMovesKeepAvailability(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		nodes := []string{"a", "b", "c", "d"}
		for _, id := range nodes {
			if err := w.NodeUp(&api.Node{Id: id, Labels: map[string]string{"disk": "ssd"}}); err != nil {
				t.Fatal(err)
			}
		}
		n, size := rapid.IntRange(1, 7).Draw(t, "replicas"), rapid.IntRange(1, 3).Draw(t, "parallelism")
		order := rapid.SampledFrom([]string{"stop-first", "start-first"}).Draw(t, "order")
		svc := &api.ServiceSpec{
			Name: "web", Mode: "replicated", Replicas: int32(n), Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
			Update: &api.RolloutPolicy{
				Order: order, Parallelism: fmt.Sprint(size), Monitor: simtest.Seconds.Draw(t, "monitor"),
			},
			Placement: &api.Placement{
				Constraints: []string{"node.labels.disk == ssd"},
				MaxPerNode:  rapid.SampledFrom([]int32{0, 3}).Draw(t, "most"),
			},
		}
		step := func(err error) {
			if err != nil {
				t.Fatalf("%v\n%s", err, w.Show())
			}
		}
		apply := func() {
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run")
			step(err)
		}
		apply()
		step(w.Settle())
		most := 0
		if order == "stop-first" {
			most = size
		}
		w.Committed = func(v state.View, _ []state.Delta) error {
			ready := map[string]bool{}
			for _, x := range v.TasksOf("app/web") {
				if x.Status.Ready && x.Status.State == api.TaskState_TASK_STATE_RUNNING {
					ready[x.SlotId] = true
				}
			}
			if out := n - len(ready); out > most {
				return fmt.Errorf("%d slots are without a ready task", out)
			}
			return nil
		}
		if svc.Placement.MaxPerNode == 0 && rapid.Bool().Draw(t, "in a rollout") {
			svc.Task = &api.TaskSpec{Runtime: "docker", Image: "v2"}
			nodes = nodes[1:] // one node stays available
			apply()
		}
		for range rapid.IntRange(1, 12).Draw(t, "events") {
			id := rapid.SampledFrom(nodes).Draw(t, "node")
			switch rapid.IntRange(0, 3).Draw(t, "event") {
			case 0, 1:
				step(w.NodeSet(id, &api.SetNode{
					Availability: rapid.SampledFrom([]string{"active", "drain", "pause"}).Draw(t, "availability"),
				}))
			case 2:
				step(w.NodeSet(id, &api.SetNode{
					Labels: map[string]string{"disk": rapid.SampledFrom([]string{"", "ssd"}).Draw(t, "disk")},
				}))
			case 3:
				_, err := w.Rebalance()
				step(err)
			}
			if rapid.Bool().Draw(t, "settle") {
				step(w.Advance(time.Duration(rapid.IntRange(0, 9).Draw(t, "seconds")) * time.Second))
			}
		}
		step(w.Advance(time.Hour))
		v := w.State.View()
		for _, x := range v.TasksOf("app/web") {
			node := v.Node(x.NodeId)
			if !state.Live(x) || node == nil || node.Availability != "drain" && node.Labels["disk"] != "" {
				continue
			}
			next := v.Task(state.TaskID(x.SlotId, x.Attempt+1))
			if phrase.Reason(x.Wait) == "" && phrase.Reason(next.GetWait()) == "" {
				t.Fatalf("%s stays on %s, and has no reason\n%s", x.Id, node.Name, w.Show())
			}
		}
	})
}

// A drain creates a successor that fits nowhere, and is taken back. That successor must not replace a task that only
// wishes to move: on a full node, it would stop that task to take its place.
func TestAnUnplacedSuccessorCarriesOutNoWish(t *testing.T) {
	w := simtest.New()
	set := func(node, availability string) {
		require.NoError(t, w.NodeSet(node, &api.SetNode{Availability: availability}))
	}
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
		Name: "web", Mode: "replicated", Replicas: 2, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
		Update: &api.RolloutPolicy{Order: "start-first"}, Placement: &api.Placement{MaxPerNode: 2},
	}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	_, err = w.Rebalance()
	require.NoError(t, err)
	set("b", "drain")
	set("a", "drain")
	require.NoError(t, w.Advance(time.Minute))
	require.True(t, slices.ContainsFunc(w.State.View().TasksOf("app/web"), state.ShouldMove), w.Show())

	set("a", "active")
	require.NoError(t, w.Advance(time.Minute))
	for _, x := range w.State.View().TasksOf("app/web") {
		require.Equal(t, x.Attempt == 1, state.Live(x), w.Show())
	}
}

func TestBackoff(t *testing.T) {
	p := &api.RestartPolicy{Delay: durationpb.New(2 * time.Second), MaxDelay: durationpb.New(15 * time.Second)}
	for failures, want := range map[uint32]time.Duration{
		1: 2 * time.Second, 2: 4 * time.Second, 3: 8 * time.Second, 4: 15 * time.Second, 4e9: 15 * time.Second,
	} {
		if got := reconcile.Backoff(p, failures); got != want {
			t.Errorf("%d failures: %s, want %s", failures, got, want)
		}
	}
	if got := reconcile.Backoff(nil, 7); got != time.Minute {
		t.Errorf("without a policy: %s", got)
	}
	if got := reconcile.Backoff(&api.RestartPolicy{Delay: durationpb.New(0)}, 1e9); got != 0 {
		t.Errorf("without a delay: %s", got)
	}
}

func BenchmarkService10000Slots(b *testing.B) {
	w := simtest.New()
	for i := range 100 {
		n := &api.Node{Id: fmt.Sprintf("n%03d", i), Facts: &api.NodeFacts{CpusMilli: 1, Memory: 1}}
		if err := w.NodeUp(n); err != nil {
			b.Fatal(err)
		}
	}
	svc := &api.ServiceSpec{
		Name: "web", Mode: "replicated", Replicas: 10_000, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
		Placement: &api.Placement{Constraints: []string{"node.role == agent"}},
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
		b.Fatal(err)
	}
	b.Run("placing", func(b *testing.B) {
		for b.Loop() {
			w.Plan()
		}
	})
	if err := w.Settle(); err != nil {
		b.Fatal(err)
	}
	b.Run("at rest", func(b *testing.B) {
		for b.Loop() {
			reconcile.Service(w.State.View(), w.State.View().Service("app/web"), state.Everywhere, w.Now, nil)
		}
	})
	svc.Task = &api.TaskSpec{Runtime: "docker", Image: "v2"}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
		b.Fatal(err)
	}
	b.Run("rollout step", func(b *testing.B) {
		for b.Loop() {
			w.Plan()
		}
	})
}
