package simtest_test

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// TestRollbacksSurviveAnyLeader plays the transcripts about emergencies with a new leader after every entry.
func TestRollbacksSurviveAnyLeader(t *testing.T) {
	for _, pattern := range []string{"rollback_*", "promote_*", "release_stop_first_*"} {
		files, _ := filepath.Glob("testdata/" + pattern)
		if len(files) == 0 {
			t.Fatalf("there is no transcript %s", pattern)
		}
		for _, file := range files {
			t.Run(filepath.Base(file), func(t *testing.T) { transcripts(t, file, &eval.Strategies{}, true) })
		}
	}
}

// TestRollbackAtAnyMoment checks that a rollback brings all of the earlier release back within minutes, whatever the
// newer one has changed, however far it has come, and whatever an operator has tried before.
func TestRollbackAtAnyMoment(t *testing.T) {
	strategies := &eval.Strategies{}
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.JobsEnd, w.Strategy, w.Committed = true, strategies, Bounds
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%v\n%s", err, w.Show())
			}
		}
		deploy := func(s *api.StackSpec) {
			s.OnFailure = rapid.SampledFrom([]string{"rollback", "pause", "continue"}).Draw(t, "on_failure")
			for _, svc := range s.Services {
				if svc.Mode != api.ModeJob && rapid.Bool().Draw(t, "canary") {
					svc.Update.Strategy, svc.Update.ParamsJson = "@orch//rollout.star:canary", `{"bake":"2h"}`
				}
			}
			_, err := w.Apply(s, "run")
			check(err)
		}
		check(w.NodeUp(&api.Node{Id: "a"}))
		old := drawRelease(t, "v1", nil)
		for _, svc := range old.Services {
			if svc.Mode == api.ModeJob {
				svc.Task.Image, svc.Job.SkipsRollbacks = "m1", rapid.Bool().Draw(t, "skips")
			}
		}
		deploy(old)
		check(w.Advance(10 * time.Minute))
		w.Break(rapid.SampledFrom([]string{"none", "v2", "m1"}).Draw(t, "broken"), "it broke", -1, -1)
		deploy(drawRelease(t, "v2", old))
		waits := rapid.SampledFrom([]time.Duration{0, time.Second, 3 * time.Second, 2 * time.Hour, 11 * time.Hour})
		paces := []string{api.PacePolicy, api.PaceNow, api.PaceStrategy}
		for left := rapid.IntRange(0, 2).Draw(t, "earlier rollbacks"); left >= 0; left-- {
			check(w.Advance(waits.Draw(t, "wait")))
			signal := rapid.SampledFrom([]string{api.SignalPause, api.SignalAbort}).Draw(t, "signal")
			_ = w.Signal(fmt.Sprintf("app/s%d", rapid.IntRange(0, 5).Draw(t, "service")), signal) // it may be refused
			check(w.KillLeader())
			b := draft.Builder{View: w.State.View}
			d, err := b.Rollback(t.Context(), "app", 1)
			check(err)
			check(d.SetPace(b.View(), rapid.SampledFrom(paces[:min(2+left, 3)]).Draw(t, "pace")))
			if d.IsNeeded(b.View()) {
				_, err = w.Propose(d.Command("ann"))
				check(err)
			}
		}
		check(w.Advance(2 * time.Minute))
		if s := status.Stack(w.State.View(), "app", w.Now); runs(w) != wants(old) || !s.Converged || s.Failed {
			t.Fatalf("the rollback is %q (%s), and should have come to\n%s\n%s", s.Outcome, s.Reason, wants(old),
				w.Show())
		}
	})
}

// rollBack does what `orch rollback` does.
func (s *session) rollBack(t *testing.T, cmd *datadriven.TestData) error {
	pace, target := "", "0"
	cmd.MaybeScanArgs(t, "pace", &pace)
	if len(cmd.CmdArgs) > 0 && cmd.CmdArgs[0].Vals == nil {
		target = cmd.CmdArgs[0].Key
	}
	b := draft.Builder{View: s.State.View}
	var d *draft.Draft
	number, err := strconv.ParseUint(target, 10, 64)
	if err == nil {
		d, err = b.Rollback(t.Context(), stack, number)
	} else {
		d, err = b.RollbackService(t.Context(), spec.ServiceID(stack, target))
	}
	if err == nil {
		err = d.SetPace(b.View(), pace)
	}
	if err != nil || !d.IsNeeded(b.View()) {
		return err
	}
	for _, w := range d.Warnings {
		fmt.Fprintln(&s.out, "! "+w)
	}
	s.spec = d.Release.Spec
	_, err = s.Propose(d.Command("ann"))
	return err
}
