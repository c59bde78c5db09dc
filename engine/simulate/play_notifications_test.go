package simulate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

// Playbook tests compare the whole list, so it has to stay as it was in orch 0.2.0.
func TestNotificationsOfAHaltedRollout(t *testing.T) {
	p := newPlay()
	for _, s := range []*api.StackSpec{p.Before.Spec, p.After.Spec} {
		s.Services[0].Update.OnFailure = api.OnFailurePause
		s.Services = append(s.Services, &api.ServiceSpec{
			Name: "page", Mode: api.ModeJob, Job: &api.JobPolicy{OnDemand: true},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "page:1", Command: []string{"page"}},
		})
		s.Notify = []*api.NotifySpec{{Name: "page", Job: true, On: []string{"*.needs_operator", "*.paused"}}}
	}
	p.Fate = func(_ *api.Task, is simulate.Version, _ bool) simulate.Fate {
		if is == simulate.NewVersion {
			return simulate.Fate{Crash: new(time.Duration), CrashesBeforeReady: true}
		}
		return simulate.Fate{}
	}
	var types []string
	for _, n := range run(t, p).Notifications {
		types = append(types, n.Type)
	}
	require.Equal(t, []string{"rollout.paused"}, types)
}
