package compat

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// pass returns what the control loop would change when the fixture was written.
func (f *fixture) pass(strategy rollout.Strategy) []*api.Changes {
	var services []string
	for _, svc := range f.View().Services() {
		services = append(services, svc.Id)
	}
	return control.Plan(f.View(), services, control.World{World: rollout.World{Strategy: strategy}}, f.written).Changes
}

func TestNoTaskRestarts(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		for _, row := range f.storedRows(t, latest) {
			if v := row.GetVersion(); v != nil {
				require.Equal(t, v.Hash, spec.Version(v.Task), v.Id)
			}
		}
		require.NotEmpty(t, f.View().TasksOf("db/db"))
		require.Empty(t, f.pass(nil))
	})
}

// The strategy of a canary that waited for an operator replays its journal, and goes on.
func TestRolloutContinues(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		propose := func(c *api.Command) {
			c.Time = timestamppb.New(f.written)
			_, err := f.Propose(t.Context(), c)
			require.NoError(t, err)
		}
		strategy := &eval.Strategies{MaxTime: time.Hour}
		canary := func() *api.Rollout { return f.View().Rollout(f.View().Service("app/app").RolloutId) }
		before := len(canary().Journal)
		propose(&api.Command{Kind: &api.Command_SignalRollout{
			SignalRollout: &api.SignalRollout{ServiceId: "app/app", Signal: api.SignalPromote},
		}})
		for len(canary().Journal) == before {
			changes := f.pass(strategy)
			require.NotEmpty(t, changes, "%v", canary())
			for _, c := range changes {
				propose(&api.Command{Kind: &api.Command_Changes{Changes: c}})
			}
		}
		require.Equal(t, api.OpAdopt, canary().Journal[before].Kind, "%v", canary())
	})
}
