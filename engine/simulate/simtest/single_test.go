package simtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// TestNeverTwoAtOnce checks on the hosts, also on those that are cut off, that a service with at_most_one and a job
// without retries never have two running tasks, and that the service has one once all nodes are back.
func TestNeverTwoAtOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Break("bad", "it broke", -1, -1)
		held := map[string]bool{} // a node that is cut off may have a task for longer than the state does
		w.Committed = func(_ state.View, deltas []state.Delta) error {
			for _, d := range deltas {
				if task, is := d.After.(*api.Task); is {
					held[task.Id] = task.Hold
				}
			}
			runs := map[string]bool{}
			for _, id := range strings.Fields(w.ShowRunning()) {
				// A task on hold is listed while it is stopping, although it never started.
				if service, _, isTask := strings.Cut(id, "."); isTask && !held[id] {
					if runs[service] {
						return fmt.Errorf("two tasks of %s run at once:\n%s", service, w.ShowRunning())
					}
					runs[service] = true
				}
			}
			return nil
		}
		check := func(err error) {
			if err != nil {
				t.Fatalf("%v\n%s", err, w.Show())
			}
		}
		for _, id := range singleNodes {
			check(w.NodeUp(&api.Node{Id: id}))
		}
		stack := drawSingles(t)
		_, err := w.Apply(proto.CloneOf(stack), "run")
		check(err)
		for range rapid.IntRange(1, 40).Draw(t, "events") {
			check(disturbSingles(t, w, stack))
			if pause := rapid.SampledFrom([]int{-1, 0, 3, 3, 70}).Draw(t, "seconds"); pause >= 0 {
				check(w.Advance(time.Duration(pause) * time.Second))
			}
		}

		w.EndHold("app/")
		for _, id := range singleNodes {
			check(w.NodeUp(&api.Node{Id: id}))
			check(w.NodeSet(id, &api.SetNode{Availability: api.NodeActive}))
			check(w.DockerReturns(id))
		}
		check(w.Advance(time.Minute))
		stack.Services = stack.Services[:1]
		stack.Services[0].Replicas, stack.Services[0].Task.Image = 1, "last"
		_, err = w.Apply(stack, "run")
		check(err)
		check(w.SetStack("app", "start"))
		check(w.Advance(time.Hour))
		if n := w.Serving("app/lock"); n != 1 {
			t.Fatalf("%d tasks serve in the end\n%s", n, w.Show())
		}
	})
}

var singleNodes = []string{"a", "b", "c"}

// drawSingles returns a stack with the service lock and the job once.
func drawSingles(t *rapid.T) *api.StackSpec {
	job := &api.JobPolicy{
		Completions: rapid.Int32Range(1, 2).Draw(t, "completions"), Timeout: durationpb.New(time.Minute),
	}
	if rapid.Bool().Draw(t, "scheduled") {
		job.Schedule = "* * * * *"
		job.Concurrency = rapid.SampledFrom([]string{"", api.ConcurrencyReplace}).Draw(t, "concurrency")
	}
	task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"}
	return &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
		{Name: "lock", Mode: api.ModeReplicated, Replicas: 1, AtMostOne: true, Task: task},
		{Name: "once", Mode: api.ModeJob, Job: job, Task: proto.CloneOf(task)},
	}}
}

// disturbSingles causes one random event. It changes stack along with the releases that it makes.
func disturbSingles(t *rapid.T, w *simulate.World, stack *api.StackSpec) error {
	id := rapid.SampledFrom(singleNodes).Draw(t, "node")
	known, down := w.NodeState(id)
	switch event := rapid.IntRange(0, 14).Draw(t, "event"); {
	case event <= 2 && known && !down:
		return w.NodeDown(id)
	case event <= 2:
		return w.NodeUp(&api.Node{Id: id})
	case event == 3 && known:
		availability := rapid.SampledFrom([]string{api.NodeActive, api.NodeDrain}).Draw(t, "availability")
		return w.NodeSet(id, &api.SetNode{Availability: availability})
	case event == 4 && down:
		return w.NodeRemove(id)
	case event == 5, event == 6:
		svc := rapid.SampledFrom(stack.Services).Draw(t, "service")
		svc.Task.Image = rapid.SampledFrom([]string{"v1", "v2", "v3", "bad"}).Draw(t, "image")
		stack.Services[0].Replicas = rapid.SampledFrom([]int32{1, 1, 0}).Draw(t, "replicas")
		_, err := w.Apply(proto.CloneOf(stack), "run")
		return err
	case event == 7 && w.State.View().Stack("app") != nil:
		return w.SetStack("app", rapid.SampledFrom([]string{"start", "stop", "start", "remove"}).Draw(t, "action"))
	case event == 8:
		if tasks := w.State.View().Tasks(); len(tasks) > 0 {
			task := rapid.SampledFrom(tasks).Draw(t, "task")
			w.EndTask(task.Id, rapid.SampledFrom([]string{"", "broke"}).Draw(t, "end"))
		}
	case event == 9: // refused while a run is in progress
		_, _ = w.Propose(&api.Command{Kind: &api.Command_StartRun{StartRun: &api.StartRun{ServiceId: "app/once"}}})
	case event == 10: // refused unless one is
		_, _ = w.Propose(&api.Command{Kind: &api.Command_CancelRun{CancelRun: &api.CancelRun{ServiceId: "app/once"}}})
	case event == 11 && rapid.Bool().Draw(t, "slow to stop"):
		w.Hold("app/", api.TaskState_TASK_STATE_STOPPED)
	case event == 11:
		w.EndHold("app/")
	case event == 12:
		_, err := w.Rebalance()
		return err
	case event == 13 && known && !down:
		return rapid.SampledFrom([]func(string) error{w.DockerHangs, w.DockerStops}).Draw(t, "outage")(id)
	case event == 14 && known && !down:
		return w.DockerReturns(id)
	}
	return nil
}
