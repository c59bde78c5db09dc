package rollout_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

// update starts a rollout of two tasks at noon of a Tuesday; its strategy returns ops and succeeds.
func update(t *testing.T, image string, ops ...*api.Op) *simulate.World {
	t.Helper()
	w := simtest.New()
	w.Strategy = strategy(func(q rollout.Question) (*api.Op, error) {
		if n := len(q.Journal) - 1; n < len(ops) {
			return ops[n], nil
		}
		return &api.Op{Kind: "succeed"}, nil
	})
	svc := &api.ServiceSpec{Name: "web", Mode: "replicated", Replicas: 2, Update: &api.RolloutPolicy{
		Deadline: durationpb.New(240 * time.Hour),
	}}
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		t.Fatal(err)
	}
	w.ImageHealth = map[string]*api.HealthCheck{"slow-10m": {StartPeriod: durationpb.New(10 * time.Minute)}}
	if strings.HasPrefix(image, "slow") {
		w.Hold("app/web.1#2", api.TaskState_TASK_STATE_RUNNING)
	}
	for _, image := range []string{"v1", image} {
		svc.Task = &api.TaskSpec{Runtime: "docker", Image: image}
		if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
			t.Fatal(err)
		}
		if err := w.Settle(); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func journal(w *simulate.World) []*api.Op { return w.State.View().Rollout("app/web~1").Journal }

// TestHoursAfterATimeWithoutALeader checks that an op with hours ends within them, although no leader was
// there when it was due.
func TestHoursAfterATimeWithoutALeader(t *testing.T) {
	replace := &api.Op{Kind: "replace", Slots: []string{"app/web.1", "app/web.2"}}
	for _, op := range []*api.Op{
		{Kind: "pause", Duration: durationpb.New(time.Hour), During: "09:00-17:00"},
		{Kind: "wait_healthy", Slots: replace.Slots, Duration: durationpb.New(time.Hour), During: "09:00-17:00"},
	} {
		w := update(t, "v2", replace, op)
		noon := w.Now
		w.Now = noon.Add(6 * time.Hour)
		if err := w.Settle(); err != nil {
			t.Fatal(err)
		}
		if last := journal(w)[2]; last.EndedAt != nil {
			t.Errorf("%s has ended outside its hours", op.Kind)
		}
		if err := w.Advance(24 * time.Hour); err != nil {
			t.Fatal(err)
		}
		want := noon.Add(21 * time.Hour)
		if last := journal(w)[2]; !last.Ok || !last.EndedAt.AsTime().Equal(want) {
			t.Errorf("%s: %t at %s, want %s", op.Kind, last.Ok, last.EndedAt.AsTime(), want)
		}
	}
}

// TestInvalidHours checks that hours which only another version of orch knows refuse the op.
func TestInvalidHours(t *testing.T) {
	w := update(t, "v2", &api.Op{Kind: "pause", Duration: durationpb.New(time.Hour), During: "at full moon"})
	if op := journal(w)[1]; op.Ok || op.EndedAt == nil || !strings.Contains(op.Reason, "no time zone") {
		t.Errorf("got %v", op)
	}
}

// TestHoursDontDelayATimeout checks that a task which is never ready fails after the usual time.
func TestHoursDontDelayATimeout(t *testing.T) {
	slots := []string{"app/web.1"}
	w := update(t, "slow", &api.Op{Kind: "replace", Slots: slots}, &api.Op{
		Kind: "wait_healthy", Slots: slots, Duration: durationpb.New(time.Hour), During: "09:00-17:00",
	})
	noon := w.Now
	if err := w.Advance(72 * time.Hour); err != nil {
		t.Fatal(err)
	}
	want := noon.Add(time.Hour + 5*time.Minute)
	if op := journal(w)[2]; op.Ok || !op.EndedAt.AsTime().Equal(want) {
		t.Errorf("%t at %s, want it to fail at %s", op.Ok, op.EndedAt.AsTime(), want)
	}
}

// TestStartPeriodOfTheImage checks that a wait for health includes the start period that an image declares.
func TestStartPeriodOfTheImage(t *testing.T) {
	slots := []string{"app/web.1"}
	for image, want := range map[string]time.Duration{"slow": 5 * time.Minute, "slow-10m": 15 * time.Minute} {
		w := update(t, image, &api.Op{Kind: "replace", Slots: slots}, &api.Op{Kind: "wait_healthy", Slots: slots})
		noon := w.Now
		if err := w.Advance(time.Hour); err != nil {
			t.Fatal(err)
		}
		if took := journal(w)[2].EndedAt.AsTime().Sub(noon); took != want {
			t.Errorf("image %s: gave up after %s, want %s", image, took, want)
		}
	}
}
