package worker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

func (f *fake) SyncFiles(_ context.Context, t *task.Task) ([]*api.StaleFiles, error) {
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
