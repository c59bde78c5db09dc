package simulate_test

import (
	"fmt"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
)

// A plan shows the tasks that autoscale has now, or the one that a release wakes, and not those of the first count.
func TestAheadWithAutoscale(t *testing.T) {
	autoscaled := func(image string) simulate.Source {
		s := stack(image, 1)
		web := s.Spec.Services[0]
		web.Autoscale = &api.AutoscaleSpec{Max: 5, Policy: spec.ByRequests, ParamsJson: `{"target":70}`}
		web.Ports = []*api.PortSpec{{Target: 80, Publish: 80}}
		spec.Normalize(s.Spec)
		return s
	}
	for count, want := range map[int32]int{0: 1, 4: 4} {
		p := newPlay()
		p.Before = autoscaled("web:1")
		w, err := p.Steady(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		set := &api.SetScale{ServiceId: "app/web", Change: &api.ScaleChange{Kind: api.ScalePolicy, From: 1, To: count}}
		if _, err := w.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: set}}); err != nil {
			t.Fatal(err)
		}
		if err := w.Advance(time.Minute); err != nil || w.Serving("app/web") != int(count) {
			t.Fatalf("%d tasks instead of %d: %v", w.Serving("app/web"), count, err)
		}
		next := autoscaled("web:2").Spec
		put := &api.PutRelease{
			BaseRelease: 1, Release: &api.Release{Stack: next.Name, Spec: next},
			Versions: map[string]string{"web": spec.Version(next.Services[0].Task)},
		}
		rollouts, tasks, _, err := simulate.Ahead(t.Context(), w.State.View(), put, simtest.Rolling{}, w.Now)
		if err != nil || len(rollouts) != 1 || rollouts[0].Outcome != api.OutcomeSucceeded || len(tasks) != want {
			t.Errorf("with %d tasks: %v, %v, %v", count, rollouts, tasks, err)
		}
	}
}

func TestAheadNamesWhatGoesDown(t *testing.T) {
	for _, c := range []struct {
		replicas           int32
		order, parallelism string
		want               bool
	}{
		{1, api.OrderStartFirst, "1", false},
		{1, api.OrderStopFirst, "1", true},
		{2, api.OrderStopFirst, "1", false},
		{2, api.OrderStopFirst, "2", true},
	} {
		p := newPlay()
		p.Before = stack("web:1", c.replicas)
		w, err := p.Steady(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		next := stack("web:2", c.replicas).Spec
		next.Services[0].Update = &api.RolloutPolicy{Order: c.order, Parallelism: c.parallelism}
		put := &api.PutRelease{
			BaseRelease: 1, Release: &api.Release{Stack: next.Name, Spec: next},
			Versions: map[string]string{"web": spec.Version(next.Services[0].Task)},
		}
		rollouts, _, _, err := simulate.Ahead(t.Context(), w.State.View(), put, simtest.Rolling{}, w.Now)
		if err != nil || len(rollouts) != 1 || rollouts[0].Down != c.want {
			t.Errorf("%+v: %v, %v", c, rollouts, err)
		}
	}
}

// BenchmarkAhead simulates an update of a service's image; `orch run` waits for that.
func BenchmarkAhead(b *testing.B) {
	for _, replicas := range []int32{100, 300, 1000} {
		b.Run(fmt.Sprint(replicas), func(b *testing.B) {
			p := newPlay()
			p.Before, p.Nodes = stack("web:1", replicas), nil
			for i := range max(10, replicas/50) {
				p.Nodes = append(p.Nodes, &api.Node{Id: fmt.Sprint("n", i)})
			}
			w, err := p.Steady(b.Context())
			if err != nil {
				b.Fatal(err)
			}
			next := stack("web:2", replicas).Spec
			put := &api.PutRelease{
				BaseRelease: 1, Release: &api.Release{Stack: next.Name, Spec: next}, Versions: map[string]string{},
			}
			for _, svc := range next.Services {
				put.Versions[svc.Name] = spec.Version(svc.Task)
			}
			for b.Loop() {
				ops, _, _, err := simulate.Ahead(b.Context(), w.State.View(), put, simtest.Rolling{}, time.Now())
				if err != nil || len(ops) != 1 || ops[0].Outcome != "succeeded" {
					b.Fatal(err, ops)
				}
			}
		})
	}
}
