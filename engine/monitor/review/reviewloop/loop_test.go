package reviewloop

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

type store struct{ world *simulate.World }

func (s store) View() state.View { return s.world.State.View() }

func (s store) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	return s.world.Propose(c)
}

func TestAWarningBecomesAMarkAlthoughTheReleaseIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		deploy := func(image string) *api.Rollout {
			web := &api.ServiceSpec{
				Name: "web", Mode: api.ModeReplicated, Replicas: 1, Ports: []*api.PortSpec{{Target: 80, Publish: 80}},
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
			}
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}}, "run")
			require.NoError(t, err)
			require.NoError(t, w.Advance(time.Minute))
			<-time.After(time.Until(w.Now))
			return w.State.View().Rollout(w.State.View().Service("app/web").RolloutId)
		}
		deploy("v1")
		bad := deploy("v2")
		l := &Loop{Store: store{w}, Logger: slog.New(slog.DiscardHandler)}
		l.Requests = func(_ context.Context, q *api.TrafficQuery) ([]*api.TrafficCount, []string, error) {
			count := &api.TrafficCount{Requests: 15} // from a proxy that only has sums
			if q.Version == bad.ToVersion {
				count.Failures = 15
			}
			return []*api.TrafficCount{count}, nil, nil
		}
		found, servesSince := l.Check(t.Context(), bad)
		require.EqualValues(t, 15, found.GetFailed())
		require.Zero(t, servesSince)
		deploy("v1")
		l.storeChecked(t.Context())
		require.Len(t, w.State.View().Release("app", 2).Regressions, 1)

		deploy("v2")
		l.reviewDue(t.Context())
		require.Len(t, w.State.View().Release("app", 4).Regressions, 1, "the loop needs no check")
	})
}
