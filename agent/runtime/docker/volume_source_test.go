package docker_test

import (
	"archive/tar"
	"bytes"
	"context"
	"os"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/stretchr/testify/require"

	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/engine/api"
)

// imageWith returns an image that has the file /data/a, and the given instructions of a Dockerfile.
func (s *shelf) imageWith(content string, instructions ...string) string {
	ctx := context.Background()
	made, err := s.c.ContainerCreate(ctx, &container.Config{Image: s.image, Cmd: []string{"wait"}}, nil, nil, nil, "")
	s.check(err)
	defer s.c.ContainerRemove(ctx, made.ID, container.RemoveOptions{})
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	s.check(w.WriteHeader(&tar.Header{Name: "data/a", Mode: 0o644, Size: int64(len(content))}))
	_, err = w.Write([]byte(content))
	s.check(err)
	s.check(w.Close())
	s.check(s.c.CopyToContainer(ctx, made.ID, "/", &archive, container.CopyToContainerOptions{}))
	name := s.stack + "-site:" + content
	_, err = s.c.ContainerCommit(ctx, made.ID,
		container.CommitOptions{Reference: name, Changes: instructions})
	s.check(err)
	s.Cleanup(func() { _, _ = s.c.ImageRemove(ctx, name, image.RemoveOptions{Force: true}) })
	return name
}

func TestAVolumeIsComparedWithItsImage(t *testing.T) {
	t.Run("added", func(t *testing.T) { compareWithImages(t, true) })
	t.Run("declared", func(t *testing.T) { compareWithImages(t, false) })
}

func compareWithImages(t *testing.T, isFromImage bool) {
	s := newShelf(t)
	rt, err := docker.New(docker.Config{Cluster: s.stack, SecretsDir: s.secrets, DataDir: t.TempDir()})
	s.check(err)
	defer rt.Close()
	one, two := s.imageWith("one", "VOLUME /data"), s.imageWith("two", "VOLUME /data")
	for i, step := range []struct {
		image, does          string
		isStale, isUnwritten bool
	}{
		{one, "cat", false, true},
		{two, "cat", true, true},
		{one, "write", false, false},
		{one, "cat", false, false},
		{two, "cat", true, false},
		{two, "cat", os.Geteuid() != 0, false}, // only root can see that the file is the task's
	} {
		run := s.task(s.stack, &api.VolumeSpec{Name: "data", Driver: "local"})
		run.Spec.Image, run.Spec.Mounts[0].FromImage, run.Spec.KeepImageVolumes = step.image, isFromImage, true
		run.Spec.Entrypoint = []string{"/prog", step.does + "=/data/a"}
		stale, err := rt.SyncFiles(t.Context(), run, false)
		s.check(err)
		if require.Equal(t, step.isStale, len(stale) > 0, "step %d: %v", i, stale); step.isStale {
			require.Equal(t, []string{`"a"`}, stale[0].Names)
		}
		output(t, s.rt, run)
		isUnwritten, err := rt.IsUnwritten(t.Context(), &api.WrittenQuery{Task: run.ID, Path: "/data"})
		s.check(err)
		require.Equal(t, step.isUnwritten, isUnwritten, "step %d", i)
		asProject := &api.WrittenQuery{Task: run.ID, Path: "/data", FileVersions: []*api.FileRef{{Path: "a"}}}
		isUnwritten, err = rt.IsUnwritten(t.Context(), asProject)
		s.check(err)
		require.False(t, isUnwritten, "a program may save its data in a VOLUME when it stops")
	}
}

func TestATimeoutOfTheComparisonIsTheHostsFault(t *testing.T) {
	s := newShelf(t)
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, err := s.rt.SyncFiles(ctx, s.task(s.stack, &api.VolumeSpec{Name: "data"}), false)
	require.True(t, task.IsHostFault(err), "%v", err)
}
