package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAMigrationWithoutASnapshotIsWarnedAbout(t *testing.T) {
	app := func(images string) *api.StackSpec {
		s := stackOf("app", "web data")
		web, job, _ := strings.Cut(images, " ")
		s.Services[0].Task.Image, s.Services[0].Update = web, &api.RolloutPolicy{Snapshot: []string{"data"}}
		s.Services[0].DependsOn = []*api.Dependency{{Service: "migrate", Condition: api.ConditionDone}}
		s.Services = append(s.Services,
			&api.ServiceSpec{Name: "migrate", Mode: api.ModeJob, Task: &api.TaskSpec{Image: job}})
		return s
	}
	for images, want := range map[string]int{"1 1": 0, "2 1": 0, "2 2": 0, "1 2": 1} {
		require.Len(t, missingSnapshots(app("1 1"), &api.Release{Spec: app(images)}), want, images)
	}
	require.Empty(t, missingSnapshots(nil, &api.Release{Spec: app("1 1")}))
	require.Empty(t, missingSnapshots(app("1 2"), &api.Release{Spec: app("1 1"), Repeats: 1}))
}
