package status_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func web(n int32) *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: "web", Mode: "replicated", Replicas: n, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
		Ports: []*api.PortSpec{{Target: 1}, {Target: 2, Publish: 80}},
	}
}

// TestStatusOfOneService checks the status that `orch run` waits for.
func TestStatusOfOneService(t *testing.T) {
	type told struct {
		state             string
		converged, failed bool
		reason            string
	}
	ok := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	run := func(w *simulate.World, d time.Duration) { ok(w.Advance(d)) }
	for name, c := range map[string]struct {
		do   func(*simulate.World)
		want told
	}{
		"nothing yet": {func(*simulate.World) {}, told{"waiting", false, false, "creating tasks"}},
		"running":     {func(w *simulate.World) { run(w, time.Second) }, told{"running", true, false, ""}},
		"pulling": {func(w *simulate.World) {
			w.Hold("app/web", api.TaskState_TASK_STATE_STARTING)
			run(w, time.Second)
		}, told{"waiting", false, false, "being prepared"}},
		"starting": {func(w *simulate.World) {
			w.Hold("app/web", api.TaskState_TASK_STATE_RUNNING)
			run(w, time.Second)
		}, told{"starting", false, false, "waiting for its first good health check"}},
		"scaled up": {func(w *simulate.World) {
			run(w, time.Minute)
			w.Hold("app/web", api.TaskState_TASK_STATE_RUNNING)
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(3)}}, "scale")
			ok(err)
			run(w, time.Second)
		}, told{"scaling", false, false, "waiting for its first good health check"}},
		"scaled down": {func(w *simulate.World) {
			run(w, time.Minute)
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(1)}}, "scale")
			ok(err)
		}, told{"starting", false, false, "waiting for surplus tasks to stop"}},
		"crash loop": {func(w *simulate.World) {
			w.Break("v1", "it broke", -1, -1)
			run(w, time.Minute)
		}, told{"failing", false, true, "it broke; app/web.1 failed 6 times in a row"}},
		"stopping": {func(w *simulate.World) {
			run(w, time.Second)
			w.Hold("app/web", api.TaskState_TASK_STATE_STOPPED)
			ok(w.SetStack("app", "stop"))
			run(w, time.Second)
		}, told{"stopping", false, false, "waiting for 2 tasks to stop"}},
		"stopped": {func(w *simulate.World) {
			run(w, time.Second)
			ok(w.SetStack("app", "stop"))
			run(w, time.Second)
		}, told{"stopped", true, false, ""}},
		"in a pause": {func(w *simulate.World) {
			run(w, time.Second)
			s := web(2)
			s.Task.Image = "v2"
			s.Update = &api.RolloutPolicy{Delay: simulate.Duration(time.Minute)}
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{s}}, "run")
			ok(err)
			run(w, time.Second)
		}, told{"updating", false, false, "pausing for 59s"}},
	} {
		w := simtest.New()
		ok(w.NodeUp(&api.Node{Id: "a"}))
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(2)}}, "run")
		ok(err)
		c.do(w)
		st := status.Stack(w.State.View(), "app", w.Now)
		s := st.Services[0]
		if got := (told{s.State, s.Converged, s.Failed, s.Reason}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		if want := map[string]string{"crash loop": "it broke"}[name]; s.LastFailure != want {
			t.Errorf("%s: the last failure is %q, want %q", name, s.LastFailure, want)
		}
		if st.Converged != s.Converged || st.Failed != s.Failed || len(s.Ports) != 1 {
			t.Errorf("%s: the stack says %v", name, st)
		}
	}
	if status.Stack(simtest.New().State.View(), "none", time.Time{}) != nil {
		t.Error("a stack that isn't there has a status")
	}
}

func BenchmarkService10000Slots(b *testing.B) {
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		b.Fatal(err)
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(10_000)}}, "run"); err != nil {
		b.Fatal(err)
	}
	if err := w.Settle(); err != nil {
		b.Fatal(err)
	}
	v := w.State.View()
	for b.Loop() {
		if s := status.Service(v, v.Service("app/web"), w.Now); !s.Converged {
			b.Fatal(fmt.Sprint(s))
		}
	}
}

// A service runs, but another process has its port on a host.
func TestClosedPort(t *testing.T) {
	closed := func(port uint32) *api.NodeFacts {
		return &api.NodeFacts{CpusMilli: 8000, Memory: 16 << 30, Runtimes: []*api.RuntimeFacts{{Name: "docker"}},
			Plane: &api.PlaneFacts{Closed: []*api.ClosedPort{{Port: port, Why: "address already in use"}}}}
	}
	w := simtest.New()
	for id, facts := range map[string]*api.NodeFacts{"a": closed(80), "b": closed(81), "c": closed(80)} {
		if err := w.NodeUp(&api.Node{Id: id, Name: id, Facts: facts}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(2)}}, "run"); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(time.Second); err != nil {
		t.Fatal(err)
	}
	s := status.Stack(w.State.View(), "app", w.Now).Services[0]
	if want := "port 80 is closed on a, c: address already in use"; s.Warning != want || !s.Converged {
		t.Errorf("%q, converged %t; want %q", s.Warning, s.Converged, want)
	}

	// The port is open on no node: the service has failed, though its tasks run.
	set := &api.SetNode{Id: "b", Facts: closed(80)}
	if _, err := w.Propose(&api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	s = status.Stack(w.State.View(), "app", w.Now).Services[0]
	if want := "port 80 is closed on a, b, c: address already in use"; s.Reason != want || s.Converged || !s.Failed {
		t.Errorf("%q, converged %t, failed %t; want %q", s.Reason, s.Converged, s.Failed, want)
	}
	if err := w.SetStack("app", "stop"); err != nil {
		t.Fatal(err)
	}
	if err := w.Settle(); err != nil {
		t.Fatal(err)
	}
	if s := status.Stack(w.State.View(), "app", w.Now); !s.Converged {
		t.Errorf("a stopped stack isn't at rest: %v", s)
	}
}

// During an update all slots are ready, and some of them have the new version.
func TestUpdatedSlots(t *testing.T) {
	w := simtest.New()
	ok := func(err error) {
		if err != nil {
			t.Helper()
			t.Fatal(err)
		}
	}
	ok(w.NodeUp(&api.Node{Id: "a"}))
	for _, image := range []string{"v1", "v2"} {
		if image == "v2" {
			w.Committed = func(v state.View, _ []state.Delta) error {
				s := status.Stack(v, "app", w.Now).Services[0]
				if s.State == "updating" && s.Updated > 1 {
					t.Errorf("%d slots are updated: %s", s.Updated, s.Reason)
				}
				return nil
			}
		}
		s := web(3)
		s.Task.Image, s.Update = image, &api.RolloutPolicy{Delay: simulate.Duration(time.Hour)}
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{s}}, "run")
		ok(err)
		ok(w.Advance(time.Minute))
	}
	s := status.Stack(w.State.View(), "app", w.Now).Services[0]
	if s.State != "updating" || s.Ready != 3 || s.Updated != 1 {
		t.Errorf("%s, %d ready, %d updated", s.State, s.Ready, s.Updated)
	}
}

// No command reads Checked, but it is part of their JSON.
func TestChecked(t *testing.T) {
	for check, want := range map[string]bool{"": false, api.HealthNone: false, api.HealthTCP: true} {
		svc := web(1)
		svc.Task.Health = nil
		if check != "" {
			svc.Task.Health = &api.HealthCheck{Type: check, Port: 80}
		}
		w := simtest.New()
		if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
			t.Fatal(err)
		}
		if got := status.Stack(w.State.View(), "app", w.Now).Services[0].Checked; got != want {
			t.Errorf("with the check %q: got %t, want %t", check, got, want)
		}
	}
}

// After a rollback the old version runs, so the new version's failure doesn't explain a later outage.
func TestOutageAfterARollback(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	w.Break("v2", "cannot read its config", -time.Second, -1)
	for _, image := range []string{"v1", "v2"} {
		s := web(1)
		s.Task.Image = image
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{s}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(10*time.Minute))
	}
	before := status.Stack(w.State.View(), "app", w.Now).Services[0]
	require.Equal(t, api.OutcomeRolledBack, before.State)
	require.Contains(t, before.Reason, "cannot read its config")
	require.NoError(t, w.NodeDown("a"))
	require.NoError(t, w.Advance(time.Second))
	require.Equal(t, `node "a" is down; its last rollout was rolled back: `+before.Reason,
		status.Stack(w.State.View(), "app", w.Now).Services[0].Reason)
}

// Resuming a rollback clears its journal, and its own tasks have failed more recently than those of the update.
func TestFailedLogAfterAResumedRollback(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	for _, image := range []string{"v1", "v2"} {
		s := web(1)
		s.Task.Image, s.Update = image, &api.RolloutPolicy{Order: api.OrderStopFirst, OnFailure: api.OnFailureRollback}
		s.Rollback = &api.RolloutPolicy{Order: api.OrderStopFirst}
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{s}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(2*time.Second))
		w.Break("v1", "the old one broke", -time.Second, 2)
		w.Break("v2", "the new one broke", -time.Second, -1)
	}
	require.NoError(t, w.Advance(time.Minute))
	resume := &api.SignalRollout{ServiceId: "app/web", Signal: api.SignalResume}
	_, err := w.Propose(&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: resume}})
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	stack := status.Stack(w.State.View(), "app", w.Now)
	require.Contains(t, stack.Reason, "the new one broke")
	require.Equal(t, "app/web.1#2", stack.FailedLog)
}
