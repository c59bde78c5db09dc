package problem_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

func TestAnOutageDuringAReleaseIsSentBeforeItsDeadline(t *testing.T) {
	l := newLeader(t)
	l.world.Strategy = simtest.Rolling{}
	deploy := func(image string) {
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1,
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
			Update: &api.RolloutPolicy{Order: api.OrderStopFirst},
		}
		_, err := l.world.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{web}}, "run")
		require.NoError(t, err)
	}
	l.now = l.world.Now
	deploy("web:1")
	l.watchShop(time.Minute)
	l.world.Hold("shop/web.1#2", api.TaskState_TASK_STATE_RUNNING)
	deploy("web:2")
	l.watchShop(3 * time.Minute)
	l.sent("", "shop/web: problem raised")
}
