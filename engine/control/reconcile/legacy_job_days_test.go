package reconcile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/simulate"
)

func TestUpgradeKeepsTheDaysOfASchedule(t *testing.T) {
	monday := time.Date(2035, time.January, 1, 12, 0, 0, 0, time.UTC)
	for set, want := range map[uint32]int{10: 3, 11: 15} { // the next odd date, or the next Monday with one
		w := simulate.NewOlder(set)
		deploy := func(image, schedule string) {
			_, err := w.Apply(&api.StackSpec{Name: "a", Services: []*api.ServiceSpec{{
				Name: "report", Mode: api.ModeJob, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
				Job: &api.JobPolicy{Schedule: schedule, Completions: 1, Parallelism: 1},
			}}}, "run")
			require.NoError(t, err)
			require.NoError(t, w.Settle())
		}
		day := func() int {
			next, err := reconcile.NextRunAfter(w.State.View().Service("a/report"), monday)
			require.NoError(t, err)
			return next.Day()
		}
		deploy("a:1", "0 0 */2 * 1")
		require.NoError(t, w.Upgrade())
		require.Equal(t, want, day(), "from set %d", set)
		deploy("a:2", "0 0 */2 * 1")
		require.Equal(t, want, day(), "after another change")
		deploy("a:2", "5 0 */2 * 1")
		require.Equal(t, 15, day(), "a new schedule follows cron")
	}
}
