package simtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/status"
	"orch/engine/monitor/event"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

// scaleCommand runs the commands of transcripts that are about autoscale.
func (s *session) scaleCommand(t *testing.T, d *datadriven.TestData, arg func(int) string) error {
	switch d.Cmd {
	case api.ScalePolicy, api.ScalePin: // SERVICE COUNT
		return simtest.SetScale(s.World, spec.ServiceID(stack, arg(0)), d.Cmd, int32(number(t, arg(1))))
	case api.ScaleSleep, api.ScaleWake, api.ScaleAuto: // SERVICE
		return simtest.SetScale(s.World, spec.ServiceID(stack, arg(0)), d.Cmd, 0)
	case "doctor":
		all := verdict.NewJudge(s.State.View(), s.Now).Stack(stack)
		for _, svc := range all.GetServices() {
			line := fmt.Sprintf("%s %s, converged: %t", svc.Name, svc.State, svc.Converged)
			if problem := outageOf(all, svc, s.Now) + status.OtherWarning(svc); problem != "" {
				line += "; " + problem
			}
			v := s.State.View()
			if next := control.NextStart(v, v.Service(spec.ServiceID(stack, svc.Name)), s.Now); next != nil {
				line += strings.TrimRight(fmt.Sprintf("\n  on %q; %s; %s", next.Node, next.Problem, next.Advice), "; ")
			}
			s.out.WriteString(line + "\n")
		}
		return nil
	}
	return s.volumeCommand(t, d, arg)
}

// describeScale adds the events about the count of a service with autoscale to the output.
func (s *session) describeScale(d state.Delta) {
	if svc, _ := d.After.(*api.Service); len(svc.GetScale().GetChanges()) > 0 {
		for _, e := range event.Describe(d) {
			if kind := strings.TrimPrefix(e.Type, "service."); kind == "scaled" || kind == "asleep" || kind == "woken" {
				fmt.Fprintf(&s.out, "%% %s %s: %s\n", svc.Id, kind, e.Message)
			}
		}
	}
}

// Whatever happens between changes of the count, it stays within its bounds, and the slots follow it.
func TestCountsAreCarriedOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Break("bad", "it broke", -1, -1)
		w.Committed = func(v state.View, _ []state.Delta) error {
			for _, svc := range v.Services() {
				if a := svc.Spec.Autoscale; a != nil && svc.Scale.GetCount() != state.Replicas(svc) ||
					a == nil && svc.StableSpec.GetAutoscale() == nil && svc.Scale != nil {
					return fmt.Errorf("%s has the scale %v and the bounds %v", svc.Id, svc.Scale, a)
				}
			}
			return nil
		}
		for range rapid.IntRange(1, 25).Draw(t, "events") {
			require.NoError(t, simtest.RandomEvent(t, w))
			require.NoError(t, simtest.RandomScale(t, w))
			if err := w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second); err != nil {
				t.Fatalf("%v: %v\n%s", err, w.Plan().Changes, w.Show())
			}
			require.NoError(t, Honest(w))
			v := w.State.View()
			for _, svc := range v.AutoscaledServices() {
				if !svc.Removed && !v.Stack(svc.Stack).Stopped {
					require.EqualValues(t, state.Replicas(svc), v.CountRegular(svc.Id), w.Show())
					require.False(t, state.IsAsleep(svc) && v.WhyAwake(svc) != nil, w.Show())
				}
			}
		}
	})
}
