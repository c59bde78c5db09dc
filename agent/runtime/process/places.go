package process

import (
	"context"
	"path/filepath"

	"orch/agent/task"
	"orch/engine/api"
)

// workPath returns the working folder of a task that declares none, given the task's folder.
func workPath(dir string) string { return filepath.Join(dir, "work") }

// Places implements space.Runtime. A process may write anywhere else on its host too, which can't be attributed to it.
func (r *Runtime) Places(_ context.Context, t *task.Task) ([]task.Place, error) {
	dir := r.dir(t.ID)
	places := []task.Place{{Kind: api.ConsumerLog, Path: logPath(dir)}, {Kind: api.ConsumerLayer, Path: workPath(dir)}}
	for _, m := range t.Spec.Mounts {
		if m.ReadOnly || m.Type == api.MountTmpfs {
			continue
		}
		path := m.Source
		if m.Type == api.MountVolume {
			path = r.volumeFolder(t.VolumeID(m.Source), t.Generation(m.Source))
		}
		places = append(places, task.Place{Kind: api.ConsumerVolume, Path: path, Target: m.Target})
	}
	return places, nil
}
