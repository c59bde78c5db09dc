package simulate_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/volume"
)

// largeStack returns a stack whose services form a tree of dependencies. Each has its own volume and folder.
func largeStack(image string, services int) *api.StackSpec {
	s := &api.StackSpec{Name: "big"}
	for i := range services {
		svc := stack(image, 1).Spec.Services[0]
		svc.Name = fmt.Sprint("s", i)
		svc.Task.Mounts = []*api.Mount{
			{Type: api.MountVolume, Source: svc.Name, Target: "/data"},
			{Type: api.MountBind, Source: "/srv/" + svc.Name, Target: "/srv"},
		}
		if i > 0 {
			svc.DependsOn = []*api.Dependency{{Service: fmt.Sprint("s", (i-1)/2), Condition: api.ConditionStarted}}
		}
		s.Services, s.Volumes = append(s.Services, svc), append(s.Volumes, &api.VolumeSpec{Name: svc.Name})
	}
	spec.Normalize(s)
	return s
}

// Planning an update and diagnosing all volumes allocate in proportion to the services of a stack.
func TestLargeStacksCostLinearly(t *testing.T) {
	measure := func(services int) (plan, diagnosis float64) {
		p := newPlay()
		p.Before = simulate.Source{Spec: largeStack("web:1", services)}
		w, err := p.Steady(t.Context())
		require.NoError(t, err)
		v, next := w.State.View(), largeStack("web:2", services)
		put := &api.PutRelease{
			BaseRelease: 1, Release: &api.Release{Stack: next.Name, Spec: next}, Versions: map[string]string{},
		}
		for _, svc := range next.Services {
			put.Versions[svc.Name] = spec.Version(svc.Task)
		}
		plan = testing.AllocsPerRun(1, func() {
			rollouts, _, _, err := simulate.Ahead(t.Context(), v, proto.CloneOf(put), simtest.Rolling{}, w.Now)
			require.NoError(t, err)
			require.Len(t, rollouts, services)
			for _, r := range rollouts {
				require.Equal(t, api.OutcomeSucceeded, r.Outcome, r.Reason)
			}
		})
		require.Len(t, v.Volumes(), 2*services)
		return plan, testing.AllocsPerRun(1, func() {
			for _, row := range v.Volumes() {
				require.Equal(t, api.VolumeOK, volume.Diagnose(v, row).Condition)
			}
		})
	}
	fewPlan, fewDiagnosis := measure(10)
	manyPlan, manyDiagnosis := measure(100)
	require.LessOrEqual(t, manyPlan, 12*fewPlan)
	require.LessOrEqual(t, manyDiagnosis, 12*fewDiagnosis)
}

// The rollout of a global service allocates in proportion to the nodes, also if half of them are down.
func TestAbsentNodesCostLinearly(t *testing.T) {
	measure := func(nodes int) float64 {
		w := simulate.New()
		w.Strategy = simtest.Rolling{}
		name := func(i int) string { return fmt.Sprintf("n%04d", i) }
		for i := range nodes {
			require.NoError(t, w.NodeUp(&api.Node{Id: name(i)}))
		}
		release := uint64(0)
		deploy := func() {
			release++
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
				Name: "web", Mode: api.ModeGlobal, Update: &api.RolloutPolicy{Parallelism: "100%"},
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: fmt.Sprint("web:", release)},
			}}}, "run")
			require.NoError(t, err)
			require.NoError(t, w.Advance(time.Minute))
			require.Equal(t, api.OutcomeSucceeded, w.State.View().Release("app", release).Outcome)
		}
		deploy()
		for i := range nodes / 2 {
			require.NoError(t, w.NodeDown(name(i)))
		}
		return testing.AllocsPerRun(1, deploy)
	}
	require.LessOrEqual(t, measure(400), 12*measure(40))
}
