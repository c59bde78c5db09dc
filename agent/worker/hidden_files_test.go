package worker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

func (f *fake) HiddenFiles(context.Context, *task.Task) ([]*api.StaleFiles, error) {
	if !f.hidesFiles.Load() {
		return nil, nil
	}
	return []*api.StaleFiles{{Target: "/static", Hold: api.HoldReason_HOLD_REASON_DECLARED}}, nil
}

func TestHiddenFilesAreReportedUntilTheEntrypointHasCopiedThem(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.hidesFiles.Store(true)
		r.assign(true, as("web/app.1#1", func(a *api.Assignment) {
			a.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "static", Target: "/static"}}
			a.Volumes = []*api.VolumeSpec{{Name: "static", Driver: "local"}}
		}))
		r.settle(30 * time.Second)
		require.Len(r, r.known["web/app.1#1"].StaleFiles, 1)

		r.rt.hidesFiles.Store(false)
		r.settle(time.Minute)
		require.Empty(r, r.known["web/app.1#1"].StaleFiles)
	})
}
