package simtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// The transcripts check the same after each of their commands.
func TestDoctorIsHonestAfterAnyFault(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Break("bad", "it broke", -1, -1)
		for range rapid.IntRange(1, 20).Draw(t, "events") {
			require.NoError(t, simtest.RandomEvent(t, w))
			require.NoError(t, w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds"))*time.Second))
			require.NoError(t, Honest(w))
		}
	})
}

// Honest checks the rule for `orch doctor` in a world at rest. It reports each declared service that has no
// task to serve it, with a cause, and no service whose tasks all serve.
func Honest(w *simulate.World) error {
	if w.Followed != nil && len(w.Followed().Unreported) > 0 {
		return nil // reports are on their way
	}
	v := w.State.View()
	for _, st := range v.Stacks() {
		stack := verdict.NewJudge(v, w.Now).Stack(st.Name)
		for _, s := range stack.Services {
			svc := v.Service(spec.ServiceID(st.Name, s.Name))
			if st.Stopped || st.Removed || svc.Removed || s.Mode == api.ModeJob || s.Want == 0 {
				continue
			}
			outage, serving := outageOf(stack, s, w.Now), w.Serving(svc.Id)
			mayEnd := svc.Spec.Restart.GetCondition() == api.RestartOnFailure ||
				svc.Spec.Restart.GetCondition() == api.RestartNone
			switch {
			case s.Health.State == api.HealthAsleep: // it is waking, which is only so for a while
			case serving == 0 && outage == "" && !(mayEnd && s.Ready > 0):
				return fmt.Errorf("nothing serves %s, and the doctor is silent: %v", svc.Id, s)
			case strings.HasSuffix(outage, ": "):
				return fmt.Errorf("the doctor names no cause for %s: %v", svc.Id, s)
			case s.State == api.ServiceUpdating && s.Ready < s.Want: // a canary doesn't replace a task that has failed
			case serving >= int(s.Want) && outage != "" && !s.Failed:
				return fmt.Errorf("%s serves, and the doctor says: %s", svc.Id, outage)
			}
		}
	}
	return nil
}

// outageOf returns doctor's finding that a service is unready or failing, or "".
func outageOf(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) string {
	evidence := problem.Evidence{Now: now, Info: &api.InfoResponse{Leader: "a"}, Stacks: []*api.StackStatus{stack}}
	for _, root := range evidence.Examine() {
		for _, f := range append(root.Consequences, root) {
			isOutage := f.Code == problem.CodeServiceUnready || f.Code == problem.CodeServiceFailing
			if isOutage && f.Subject.ID == spec.ServiceID(stack.Stack, s.Name) {
				return f.Problem
			}
		}
	}
	return ""
}
