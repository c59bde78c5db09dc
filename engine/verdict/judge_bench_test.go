package verdict_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
	"orch/engine/verdict"
)

// BenchmarkStack compares a status with its verdict to the status alone, for a service that serves and one that is
// down.
func BenchmarkStack(b *testing.B) {
	for _, tasks := range []int32{100, 1000} {
		w := simtest.New()
		w.Quick = true
		require.NoError(b, w.NodeUp(&api.Node{Id: "a"}))
		_, err := w.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeReplicated, Replicas: tasks,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web:1"},
		}}}, "run")
		require.NoError(b, err)

		measure := func(health string) {
			require.NoError(b, w.Advance(time.Minute))
			v := w.State.View()
			require.Equal(b, health, verdict.NewJudge(v, w.Now).Stack("shop").Health.State)
			b.Run(fmt.Sprintf("%d/%s/status", tasks, health), func(b *testing.B) {
				for b.Loop() {
					status.Stack(v, "shop", w.Now)
				}
			})
			b.Run(fmt.Sprintf("%d/%s/verdict", tasks, health), func(b *testing.B) {
				for b.Loop() {
					verdict.NewJudge(v, w.Now).Stack("shop")
				}
			})
		}
		measure(api.HealthOK)
		require.NoError(b, w.NodeDown("a"))
		measure(api.HealthDown)
	}
}
