package simtest

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
)

// Seconds draws a duration of 0 to 5 seconds, or nil.
var Seconds = rapid.Custom(func(t *rapid.T) *durationpb.Duration {
	if rapid.Bool().Draw(t, "unset") {
		return nil
	}
	return durationpb.New(time.Duration(rapid.IntRange(0, 5).Draw(t, "seconds")) * time.Second)
})

func drawPolicy(t *rapid.T) *api.RolloutPolicy {
	return &api.RolloutPolicy{
		Parallelism: rapid.SampledFrom([]string{"", "1", "2", "50%", "0"}).Draw(t, "parallelism"),
		Delay:       Seconds.Draw(t, "delay"), Monitor: Seconds.Draw(t, "monitor"),
		Order:           rapid.SampledFrom([]string{"", "stop-first", "start-first"}).Draw(t, "order"),
		MaxFailureRatio: rapid.SampledFrom([]float64{0, 0.5}).Draw(t, "ratio"),
		OnFailure:       rapid.SampledFrom([]string{"rollback", "pause", "continue"}).Draw(t, "on_failure"),
	}
}

func drawService(t *rapid.T, name string, earlier []*api.ServiceSpec) *api.ServiceSpec {
	s := &api.ServiceSpec{
		Name: name,
		Mode: rapid.SampledFrom([]string{"replicated", "replicated", "global", "job"}).Draw(t, "mode"),
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: rapid.SampledFrom([]string{"v1", "v2", "bad"}).Draw(t, "image"),
		},
		Restart: &api.RestartPolicy{
			Condition:   rapid.SampledFrom([]string{"any", "on-failure", "none"}).Draw(t, "restart"),
			MaxAttempts: rapid.Int32Range(0, 3).Draw(t, "attempts"), Window: Seconds.Draw(t, "window"),
		},
		Update:    drawPolicy(t),
		Placement: &api.Placement{MaxPerNode: rapid.Int32Range(0, 2).Draw(t, "most")},
	}
	switch s.Mode {
	case api.ModeReplicated:
		s.Replicas = rapid.Int32Range(0, 4).Draw(t, "replicas")
	case api.ModeJob:
		s.Job = &api.JobPolicy{
			Completions: rapid.Int32Range(1, 3).Draw(t, "completions"),
			Parallelism: rapid.Int32Range(1, 2).Draw(t, "at once"), Retries: rapid.Int32Range(0, 6).Draw(t, "retries"),
		}
	case api.ModeGlobal: // has a task on each node
	}
	if rapid.Bool().Draw(t, "own rollback") {
		s.Rollback = drawPolicy(t)
	}
	if rapid.IntRange(0, 3).Draw(t, "constrained") == 0 {
		s.Placement.Constraints = []string{
			rapid.SampledFrom([]string{"node.hostname == a", "node.labels.disk == ssd"}).Draw(t, "constraint"),
		}
	}
	if rapid.IntRange(0, 3).Draw(t, "volume") == 0 {
		s.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	}
	if rapid.IntRange(0, 3).Draw(t, "networked") == 0 {
		s.Task.Networks = []string{"small"}
	}
	if rapid.IntRange(0, 3).Draw(t, "spread") == 0 {
		s.Placement.Spread = []string{"node.labels.disk"}
	}
	s.RescheduleAfter = Seconds.Draw(t, "reschedule after")
	for _, e := range earlier {
		// MaxAttempts has nothing to do with this, and only serves as a random number. One more draw would change
		// the test case that each seed generates.
		if s.Restart.MaxAttempts == 1 && mayRunNear(s, e) {
			s.Placement.Near = e.Name
		}
		if rapid.IntRange(0, 2).Draw(t, "depends") == 0 {
			s.DependsOn = append(s.DependsOn, &api.Dependency{
				Service: e.Name, Condition: rapid.SampledFrom([]string{"started", "ready"}).Draw(t, "condition"),
				Timeout: Seconds.Draw(t, "timeout"),
			})
		}
	}
	return s
}

// mayRunNear reports whether a service could follow the tasks of another one.
func mayRunNear(s, anchor *api.ServiceSpec) bool {
	if anchor.Mode != api.ModeReplicated || len(s.Placement.Spread) > 0 {
		return false
	}
	// A service that its data ties to a node can only follow one that is tied, too.
	isTied := len(s.Task.Mounts) > 0 && s.Mode != api.ModeGlobal
	return !isTied || len(anchor.Task.Mounts) > 0
}

func drawStack(t *rapid.T) *api.StackSpec {
	s := &api.StackSpec{Name: "app", Volumes: []*api.VolumeSpec{{Name: "data"}},
		Networks: []*api.NetworkSpec{{Name: "small", Subnet: "10.1.0.0/29"}}} // too few addresses for most
	for i := range rapid.IntRange(0, 3).Draw(t, "services") {
		s.Services = append(s.Services, drawService(t, fmt.Sprintf("s%d", i), s.Services))
	}
	return s
}

// drawUpdate returns the newest release's stack with another image or count, or a new one if that has no service.
func drawUpdate(t *rapid.T, w *simulate.World) *api.StackSpec {
	v := w.State.View()
	r := v.Release("app", v.Stack("app").GetRelease())
	if r == nil || len(r.Spec.Services) == 0 {
		return withAutoscale(w, drawStack(t))
	}
	next := proto.CloneOf(r.Spec)
	svc := rapid.SampledFrom(next.Services).Draw(t, "service")
	scales := rapid.IntRange(0, 2).Draw(t, "scale") == 0
	if !scales || svc.Mode != api.ModeReplicated {
		svc.Task.Image = rapid.SampledFrom([]string{"v1", "v2", "v3", "bad"}).Draw(t, "image")
		return next
	}
	svc.Replicas = rapid.Int32Range(0, 4).Draw(t, "replicas")
	svc.Autoscale = nil
	if svc.Replicas%2 == 0 { // this serves as a coin toss between autoscale and a fixed count
		return withAutoscale(w, next)
	}
	return next
}

type eventKind int

const (
	newStack eventKind = iota
	updateStack
	stackAction
	nodeUpOrDown
	nodeChange
	nodeRemoval
	rebalance
	taskEnd
	rolloutSignal
	newLeader
	newCount
)

// eventKinds repeats a kind to make it more likely. Another order would change the script that each seed generates.
var eventKinds = []eventKind{
	newStack, newStack, nodeUpOrDown, nodeChange, stackAction, taskEnd, taskEnd, taskEnd, rolloutSignal, newLeader,
	newCount, updateStack, updateStack, updateStack, nodeChange, nodeRemoval, rebalance,
}

// RandomEvent causes one random event: a release, a change of a node, the end of a task, an
// operator's signal, another leader, another count.
func RandomEvent(t *rapid.T, w *simulate.World) error {
	id := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "node")
	v := w.State.View()
	if w.Nodes() == 0 && rapid.IntRange(0, 4).Draw(t, "no nodes") > 0 { // few worlds should stay empty
		if err := w.NodeUp(&api.Node{Id: id}); err != nil {
			return err
		}
	}
	switch eventKinds[rapid.IntRange(0, len(eventKinds)-1).Draw(t, "event")] {
	case newStack:
		_, err := w.Apply(withAutoscale(w, drawStack(t)), "run")
		return err
	case updateStack:
		_, err := w.Apply(drawUpdate(t, w), "run")
		return err
	case nodeUpOrDown:
		if known, down := w.NodeState(id); !known || down {
			return w.NodeUp(&api.Node{Id: id})
		}
		return w.NodeDown(id)
	case nodeChange:
		if known, _ := w.NodeState(id); known {
			return w.NodeSet(id, &api.SetNode{
				Availability: rapid.SampledFrom([]string{"", "active", "drain", "pause"}).Draw(t, "availability"),
				Labels:       map[string]string{"disk": rapid.SampledFrom([]string{"", "ssd"}).Draw(t, "disk")},
			})
		}
	case nodeRemoval:
		if known, _ := w.NodeState(id); known && rapid.IntRange(0, 2).Draw(t, "remove") == 0 {
			return w.NodeRemove(id)
		}
	case rebalance:
		_, err := w.Rebalance()
		return err
	case stackAction:
		if v.Stack("app") != nil {
			return w.SetStack("app", rapid.SampledFrom([]string{"stop", "start", "start", "remove"}).Draw(t, "action"))
		}
	case taskEnd:
		if tasks := v.Tasks(); len(tasks) > 0 {
			task := rapid.SampledFrom(tasks).Draw(t, "task")
			w.EndTask(task.Id, rapid.SampledFrom([]string{"", "broke"}).Draw(t, "end"))
		}
	case rolloutSignal:
		if all := v.Services(); len(all) > 0 {
			signal := rapid.SampledFrom([]string{"pause", "resume", "abort"}).Draw(t, "signal")
			_ = w.Signal(rapid.SampledFrom(all).Draw(t, "service").Id, signal) // refused where it makes no sense
		}
	case newLeader:
		return w.KillLeader()
	case newCount:
		return RandomScale(t, w)
	}
	return nil
}
