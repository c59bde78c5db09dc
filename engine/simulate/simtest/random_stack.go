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

// The releases of RandomEvent. They all belong to the stack "app", whose nodes may have the label "disk". If you add,
// remove or reorder a draw, each seed generates another test case.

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

// drawService draws a service that only refers to earlier ones, so that a stack has no cycles.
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
	wantsAnchor := s.Restart.MaxAttempts == 1 // reuses that draw as a random number; the two are unrelated
	for _, e := range earlier {
		if wantsAnchor && mayRunNear(s, e) {
			s.Placement.Near = e.Name // the last suitable service wins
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
