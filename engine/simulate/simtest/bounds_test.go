package simtest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// TestBoundsHoldAgainstAnyScript checks that whatever ops a strategy returns, whatever fails
// meanwhile, and wherever the leader is killed, the service keeps its min_available and max_surge,
// and an operator can always roll it back.
func TestBoundsHoldAgainstAnyScript(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		mode := rapid.SampledFrom([]string{"replicated", "replicated", "global"}).Draw(t, "mode")
		nodes := rapid.IntRange(1, 4).Draw(t, "nodes")
		least := []string{"", "0", "1", "2", "50%", "75%", "100%"}
		svc := &api.ServiceSpec{
			Name: "web", Mode: mode, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
			Update: &api.RolloutPolicy{
				Order:        rapid.SampledFrom([]string{"start-first", "stop-first"}).Draw(t, "order"),
				MinAvailable: rapid.SampledFrom(least).Draw(t, "min_available"),
				MaxSurge:     rapid.SampledFrom([]string{"", "0", "1", "2", "50%"}).Draw(t, "max_surge"),
				OnFailure:    rapid.SampledFrom([]string{"rollback", "pause"}).Draw(t, "on_failure"),
			},
		}
		n := nodes
		if mode == "replicated" {
			n = rapid.IntRange(1, 5).Draw(t, "replicas")
			svc.Replicas = int32(n)
		}
		var ops []*api.Op
		for range rapid.IntRange(0, 8).Draw(t, "ops") {
			ops = append(ops, drawOp(t, n))
		}
		w.Strategy = scripted(ops)
		check := func(err error) {
			if err != nil {
				t.Fatalf("%v\n%s", err, w.Show())
			}
		}
		for i := range nodes {
			check(w.NodeUp(&api.Node{Id: fmt.Sprintf("n%d", i)}))
		}
		stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}, OnFailure: "rollback"}
		_, err := w.Apply(stack, "run")
		check(err)
		check(w.Advance(time.Minute))
		w.Committed = func(v state.View, deltas []state.Delta) error { return Bounds(v, deltas) }
		w.Break("v2", "it broke", time.Duration(rapid.IntRange(-1, 5).Draw(t, "after"))*time.Second,
			rapid.SampledFrom([]int{0, 1, 2, -1}).Draw(t, "broken"))
		svc.Task = &api.TaskSpec{Runtime: "docker", Image: "v2"}
		_, err = w.Apply(stack, "run")
		check(err)
		for range rapid.IntRange(1, 6).Draw(t, "events") {
			switch rapid.IntRange(0, 3).Draw(t, "event") {
			case 0:
				check(w.KillLeader())
			case 1:
				if tasks := w.State.View().Tasks(); len(tasks) > 0 {
					w.EndTask(rapid.SampledFrom(tasks).Draw(t, "task").Id, "broke")
				}
			case 2:
				_ = w.Signal("app/web",
					rapid.SampledFrom([]string{"pause", "resume", "promote", "retry"}).Draw(t, "signal"))
			}
			check(w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second))
		}
		_ = w.Signal("app/web", "abort") // refused where it is over
		w.Mend("v2")
		check(w.Advance(48 * time.Hour))
		v := w.State.View()
		if r := v.Rollout("app/web~1"); r.Outcome == "" {
			t.Fatalf("it never ends: %s\n%s", r, w.Show())
		}
		if surge := v.SlotsOf("app/web"); v.Release("app", 2).Outcome != "" && v.Release("app", 2).Outcome != "paused" {
			for _, s := range surge {
				if s.Group != "" && !s.Removed {
					t.Fatalf("%s is left of a surge\n%s", s.Id, w.Show())
				}
			}
		}
	})
}

// scripted is a strategy that returns a list of ops, and succeeds.
type scripted []*api.Op

func (s scripted) Next(q rollout.Question) (*api.Op, error) {
	if n := len(q.Journal) - 1; n < len(s) {
		return s[n], nil
	}
	return &api.Op{Kind: "succeed"}, nil
}

func drawOp(t *rapid.T, n int) *api.Op {
	slots := func() (ids []string) {
		for i := range n + 1 {
			if rapid.Bool().Draw(t, "slot") {
				ids = append(ids, fmt.Sprintf("app/web.%d", i+1), fmt.Sprintf("app/web.n%d", i))
			}
		}
		return ids
	}
	group := rapid.SampledFrom([]string{"canary", "green"}).Draw(t, "group")
	short := durationpb.New(time.Duration(rapid.IntRange(0, 9).Draw(t, "for")) * time.Second)
	during := rapid.SampledFrom([]string{"", "", "Tue 12:00-13:00", "nonsense"}).Draw(t, "during")
	kinds := []string{
		"replace", "replace", "surge", "surge", "adopt", "drop", "wait_healthy", "wait_healthy", "pause", "watch",
		"wait_signal", "event", "holders", "fail",
	}
	switch kind := rapid.SampledFrom(kinds).Draw(t, "kind"); kind {
	case "replace":
		return &api.Op{
			Kind: kind, Slots: slots(),
			Order: rapid.SampledFrom([]string{"start-first", "stop-first"}).Draw(t, "order"),
		}
	case "surge":
		return &api.Op{Kind: kind, Group: group, Count: rapid.Int32Range(0, 6).Draw(t, "count")}
	case "wait_healthy":
		if rapid.Bool().Draw(t, "named") {
			return &api.Op{Kind: kind, Group: group, Duration: short, During: during}
		}
		return &api.Op{Kind: kind, Slots: slots(), Duration: short, During: during}
	case "wait_signal":
		return &api.Op{Kind: kind, Text: "promote", Timeout: short}
	case "pause", "watch":
		return &api.Op{Kind: kind, Duration: short, During: during}
	case "fail":
		return &api.Op{
			Kind: kind, Policy: rapid.SampledFrom([]string{"rollback", "pause", "continue"}).Draw(t, "policy"),
			Reason: "no",
		}
	default:
		return &api.Op{Kind: kind, Group: group, Text: "hello"}
	}
}

// Bounds returns an error if an entry broke one of the bounds that the engine keeps for any
// strategy: a serving task is stopped only while min_available slots of its service serve; no more
// than max_surge tasks run beside the slots; and no slot runs two tasks of one version.
func Bounds(v state.View, deltas []state.Delta) error {
	stopped := map[string][]*api.Task{} // by service
	for _, d := range deltas {
		before, _ := d.Before.(*api.Task)
		after, _ := d.After.(*api.Task)
		if before == nil || after == nil {
			continue
		}
		if state.Serving(before) && state.Live(after) && !state.Wanted(after) {
			stopped[after.ServiceId] = append(stopped[after.ServiceId], after)
		}
	}
	for _, svc := range v.Services() {
		if svc.Removed || v.Stack(svc.Stack).GetStopped() || svc.Spec.Mode == api.ModeJob {
			continue
		}
		for _, t := range append(stopped[svc.Id], nil) {
			if err := bounds(v, svc, t); err != nil {
				return fmt.Errorf("%s: %w", svc.Id, err)
			}
		}
	}
	return nil
}

func bounds(v state.View, svc *api.Service, stopped *api.Task) error {
	wanted, serve, beside := 0, 0, 0
	for _, slot := range v.SlotsOf(svc.Id) {
		regular := !slot.Removed && slot.Group == ""
		if regular {
			wanted++
		}
		ready := false
		versions, running := map[string]int{}, 0
		for _, t := range v.TasksOf(svc.Id) {
			if t.SlotId != slot.Id || !state.Live(t) || t.Hold {
				continue
			}
			running++
			ready = ready || state.Serving(t)
			if state.Wanted(t) && v.Node(t.NodeId).GetStatus() == api.NodeUp && t.Status.GetUnobservedSince() == nil {
				versions[t.Version]++
			}
		}
		for version, n := range versions {
			if n > 1 && svc.Spec.Update.GetOrder() == api.OrderStopFirst {
				return fmt.Errorf("%d tasks of %s run version %s", n, slot.Id, version)
			}
		}
		if ready {
			serve++
			if own, _ := state.TwinOf(stopped.GetSlotId()); own == slot.Id || stopped.GetSlotId() == slot.Id {
				stopped = nil // another one of its slot serves, or of the slot whose twin it is in
			}
		}
		if regular {
			running--
		}
		beside += max(running, 0)
	}
	policy := svc.Spec.GetUpdate()
	if r := v.Rollout(svc.RolloutId); policy.GetMaxSurge() != "" && !(r.GetPlain() && r.Hurried) {
		if most, err := spec.Amount(policy.MaxSurge, wanted); err == nil && beside > most {
			return fmt.Errorf("%d tasks run beside %d slots, max_surge is %s", beside, wanted, policy.MaxSurge)
		}
	}
	if stopped == nil || policy.GetMinAvailable() == "" ||
		svc.Spec.Mode == api.ModeReplicated && wanted != int(state.Replicas(svc)) {
		return nil
	}
	if v.HasFormerMode(stopped) && slices.ContainsFunc(v.TasksOf(svc.Id), func(t *api.Task) bool {
		return slices.Contains(t.Wait.GetReasonPhrase().GetArgs(), stopped.Id)
	}) {
		return nil // its successor can't serve before it has stopped writing
	}
	if op := v.LastOperationRow(stopped.SlotId).GetOperation(); op.Halts() && (op.Forced || serve == wanted-1) {
		return nil // an operator has asked for it, or there is no other replica to wait for
	}
	if least, err := spec.Amount(policy.MinAvailable, wanted); err == nil && serve < min(least, wanted) {
		return fmt.Errorf("%s is stopped (%s) while only %d of %d serve, min_available is %s",
			stopped.Id, phrase.Worded(stopped).StopReason, serve, wanted, policy.MinAvailable)
	}
	return nil
}
