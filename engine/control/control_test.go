package control_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// TestNothingIsMissed checks that planning only for services that changed comes to the same rest as
// planning for all: whatever happens, once the loop has nothing left to plan for, a plan for all
// services is empty.
func TestNothingIsMissed(t *testing.T) { nothingIsMissed(t, simtest.RandomEvent) }

// TestNothingIsMissedElsewhere checks the same while services wait for one of another stack.
func TestNothingIsMissedElsewhere(t *testing.T) {
	nothingIsMissed(t, func(t *rapid.T, w *simulate.World) error {
		if rapid.Bool().Draw(t, "the other stack") {
			return otherStack(t, w)
		}
		return simtest.RandomEvent(t, w)
	})
}

func nothingIsMissed(t *testing.T, event func(*rapid.T, *simulate.World) error) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Break("bad", "it broke", -1, -1)
		d := control.NewDirty(w.State.View().Services())
		var focused control.Pass
		w.Choose = func(v state.View, now time.Time) []string {
			due, asked := d.Take(now), rollout.World{Strategy: w.Strategy, Prober: w.Prober}
			world := control.World{World: asked, Followed: state.Everywhere, Focus: d.Focus()}
			focused = control.Plan(v, due, world, now)
			return due
		}
		w.NextWake = d.Next
		w.Planned = func(p control.Pass) {
			same := func(a, b *api.Changes) bool { return proto.Equal(a, b) }
			if !slices.EqualFunc(p.Changes, focused.Changes, same) {
				t.Fatalf("from all slots:\n%v\nfrom those in focus:\n%v", p.Changes, focused.Changes)
			}
			d.Note(focused)
		}
		w.Committed = func(v state.View, deltas []state.Delta) error {
			d.Changed(v, []state.Change{{Deltas: deltas}})
			return nil
		}
		for range rapid.IntRange(1, 25).Draw(t, "events") {
			if err := event(t, w); err != nil {
				t.Fatal(err)
			}
			if err := w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second); err != nil {
				t.Fatalf("%v: %v\n%s", err, w.Plan().Changes, w.Show())
			}
			if p := w.Plan(); len(p.Changes) > 0 {
				t.Fatalf("missed: %v\n%s", p.Changes, w.Show())
			}
		}
	})
}

// TestPlanChangesNothing checks that a plan changes no row, and that the same view gives the same
// plan.
func TestPlanChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		for range rapid.IntRange(1, 15).Draw(t, "events") {
			if err := simtest.RandomEvent(t, w); err != nil {
				t.Fatal(err)
			}
			rows := everything(w.State.View())
			copies := make([]proto.Message, len(rows))
			for i, r := range rows {
				copies[i] = proto.Clone(r)
			}
			a, b := w.Plan(), w.Plan()
			if len(a.Changes) != len(b.Changes) {
				t.Fatal("two plans of one view")
			}
			for i := range a.Changes {
				if !proto.Equal(a.Changes[i], b.Changes[i]) {
					t.Fatalf("two plans of one view:\n%v\n%v", a.Changes[i], b.Changes[i])
				}
			}
			for i, r := range rows {
				if !proto.Equal(r, copies[i]) {
					t.Fatalf("planning changed %v", r)
				}
			}
			if rapid.Bool().Draw(t, "settle") {
				if err := w.Advance(time.Second); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

func everything(v state.View) []proto.Message {
	var all []proto.Message
	for _, n := range v.Nodes() {
		all = append(all, n)
	}
	for _, s := range v.Services() {
		all = append(all, s)
		for _, x := range v.SlotsOf(s.Id) {
			all = append(all, x)
		}
		for _, x := range v.RolloutsOf(s.Id) {
			all = append(all, x)
		}
	}
	for _, x := range v.Tasks() {
		all = append(all, x)
	}
	return all
}

// TestEntriesAreBounded checks that 5,000 tasks are created and placed in entries of at most 2,000
// rows.
func TestEntriesAreBounded(t *testing.T) {
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		t.Fatal(err)
	}
	svc := &api.ServiceSpec{
		Name: "web", Mode: "replicated", Replicas: 5000, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
		t.Fatal(err)
	}
	p := control.Plan(w.State.View(), []string{"app/web", "app/none"},
		control.World{World: rollout.World{Strategy: simtest.Rolling{}}, Followed: state.Everywhere}, w.Now)
	for _, c := range p.Changes {
		if n := len(c.PutSlots) + len(c.Create); n > 2000 {
			t.Errorf("an entry of %d rows", n)
		}
	}
	if err := w.Settle(); err != nil {
		t.Fatal(err)
	}
	ready := 0
	for _, x := range w.State.View().Tasks() {
		if x.Status.Ready {
			ready++
		}
	}
	if ready != 5000 {
		t.Errorf("%d are ready", ready)
	}
}

func BenchmarkPlan10000TasksOn1000Nodes(b *testing.B) {
	w := simtest.New()
	for i := range 1000 {
		if err := w.NodeUp(&api.Node{Id: fmt.Sprintf("n%04d", i)}); err != nil {
			b.Fatal(err)
		}
	}
	svc := &api.ServiceSpec{
		Name: "web", Mode: "replicated", Replicas: 10_000, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		w.Plan()
	}
	b.ReportMetric(10_000*float64(b.N)/b.Elapsed().Seconds(), "placements/s")
}

// otherStack causes one random event around a second stack, "base": it is deployed, stopped, started or
// removed, or a service of the stack of simtest.RandomEvent starts to wait for its service.
func otherStack(t *rapid.T, w *simulate.World) error {
	v := w.State.View()
	r := v.Release("app", v.Stack("app").GetRelease())
	switch do := rapid.SampledFrom([]string{"deploy", "wait", "wait", "stop", "start", "remove"}).Draw(t, "base"); {
	case do == "wait" && len(r.GetSpec().GetServices()) > 0:
		next := proto.CloneOf(r.Spec)
		svc := rapid.SampledFrom(next.Services).Draw(t, "waiting")
		svc.DependsOn = append(svc.DependsOn, &api.Dependency{
			Service: "base/db", Condition: rapid.SampledFrom([]string{"started", "ready"}).Draw(t, "condition"),
		})
		_, err := w.Apply(next, "run")
		return err
	case do != "deploy" && do != "wait" && v.Stack("base") != nil:
		return w.SetStack("base", do)
	}
	image := rapid.SampledFrom([]string{"v1", "bad"}).Draw(t, "image")
	db := &api.ServiceSpec{
		Name: "db", Mode: api.ModeReplicated, Replicas: rapid.Int32Range(0, 2).Draw(t, "replicas"),
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
	}
	_, err := w.Apply(&api.StackSpec{Name: "base", Services: []*api.ServiceSpec{db}}, "run")
	return err
}
