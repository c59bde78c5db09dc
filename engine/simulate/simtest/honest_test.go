package simtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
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
		stack := status.Stack(v, st.Name, w.Now)
		for _, s := range stack.Services {
			svc := v.Service(spec.ServiceID(st.Name, s.Name))
			if st.Stopped || st.Removed || svc.Removed || s.Mode == api.ModeJob || s.Want == 0 {
				continue
			}
			outage, serving := status.Outage(stack, s, w.Now), w.Serving(svc.Id)
			mayEnd := svc.Spec.Restart.GetCondition() == api.RestartOnFailure ||
				svc.Spec.Restart.GetCondition() == api.RestartNone
			switch {
			case s.Autoscale != nil && s.State == api.ServiceScaling && outage == "": // only for a while
			case serving == 0 && outage == "" && !(mayEnd && s.Ready > 0):
				return fmt.Errorf("nothing serves %s, and the doctor is silent: %v", svc.Id, s)
			case strings.HasSuffix(outage, ": "):
				return fmt.Errorf("the doctor names no cause for %s: %v", svc.Id, s)
			case serving >= int(s.Want) && outage != "" && !s.Failed:
				return fmt.Errorf("%s serves, and the doctor says: %s", svc.Id, outage)
			}
		}
	}
	return nil
}
