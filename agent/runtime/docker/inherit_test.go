package docker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

func TestATaskInheritsTheDataInAnotherContainer(t *testing.T) {
	s := newShelf(t)
	image := s.imageWith("of-the-image", "VOLUME /data")
	heirOf := func(from *task.Task, hasVolume bool, does string) *task.Task {
		run := s.task(s.stack, &api.VolumeSpec{Name: "data", Driver: "local"})
		run.Spec.Image, run.Spec.Entrypoint = image, []string{"/prog", does}
		if !hasVolume {
			run.Spec.Mounts, run.Volumes = nil, nil
		}
		if from != nil {
			run.InheritsFrom, run.InheritedFolders = from.ID, []string{"/data"}
		}
		return run
	}
	first := heirOf(nil, false, "write=/data/first")
	output(t, s.rt, first)
	written := output(t, s.rt, heirOf(first, false, "cat=/data/first"))
	require.NotEmpty(t, written)
	require.NotContains(t, written, "no such file")
	require.Equal(t, written, output(t, s.rt, heirOf(first, true, "cat=/data/first")), "in the new volume")

	second := heirOf(first, true, "write=/data/second")
	output(t, s.rt, second)
	require.Equal(t, written, output(t, s.rt, heirOf(second, false, "cat=/data/second")), "after a rollback")
}
