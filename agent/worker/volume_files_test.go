package worker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
)

func (f *fake) SyncFiles(_ context.Context, t *task.Task, _ bool) ([]*api.StaleFiles, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.filesOf = t.ID
	return []*api.StaleFiles{{Target: "/conf"}}, nil
}

func withProjectFolder(a *api.Assignment) {
	a.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "conf", Target: "/conf"}}
	a.Volumes = []*api.VolumeSpec{{Name: "conf", FileVersions: []*api.FileRef{{Path: "a"}}}}
}

func TestAFolderHasTheFilesOfItsNewestTask(t *testing.T) {
	bubble(t, func(r *rig) {
		stopped := func(a *api.Assignment) { a.Desired, a.Drained = api.TaskDesired_TASK_DESIRED_STOP, true }
		r.assign(true)
		for _, step := range []struct {
			task *api.Assignment
			want string
		}{
			{as("web/app.1#1", withProjectFolder), "web/app.1#1"},
			{as("web/app.2#1", withProjectFolder), "web/app.2#1"},
			{as("web/app.1#2", withProjectFolder), "web/app.1#2"},
			{as("web/app.1#1", withProjectFolder, stopped), "web/app.1#2"},
			{as("web/app.1#2", withProjectFolder, stopped), "web/app.2#1"},
		} {
			r.assign(false, step.task)
			r.settle(time.Second)
			require.Equal(r, step.want, r.rt.filesOf)
			require.Len(r, r.known[step.want].StaleFiles, 1)
		}
	})
}

func TestATaskWhoseFilesBreakItsPredecessorFails(t *testing.T) {
	for _, wasBroken := range []bool{false, true} {
		bubble(t, func(r *rig) {
			version := func(id, check string) *api.Assignment {
				a := as(id, withProjectFolder)
				a.Spec.Mounts[0].Files, a.Spec.Health = id, &api.HealthCheck{Type: check}
				return a
			}
			report := func(isHealthy bool) {
				r.health["ready"] <- worker.Health{Healthy: isHealthy, GivenUp: !isHealthy}
				r.settle(time.Second)
			}
			r.assign(true, version("web/app.1#1", "ready"))
			report(true)
			report(!wasBroken)
			r.assign(false, version("web/app.1#2", "live"))
			r.settle(time.Second)
			report(false)
			require.Equal(r, !wasBroken, r.known["web/app.1#2"].State == api.TaskState_TASK_STATE_FAILED)
			require.Equal(r, !wasBroken, r.rt.filesOf == "web/app.1#1")
		})
	}
}
