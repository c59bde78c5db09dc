package docker_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/runtime/docker"
	"orch/engine/api"
)

func TestADeclaredVolumeHidesTheFilesOfANewerImage(t *testing.T) {
	s := newShelf(t)
	rt, err := docker.New(docker.Config{Cluster: s.stack, SecretsDir: s.secrets, DataDir: t.TempDir()})
	s.check(err)
	defer rt.Close()
	one, two := s.imageWith("one"), s.imageWith("two")
	for i, step := range []struct {
		service, image, does string
		isHidden             bool
	}{
		{"web", one, "cat", false},
		{"nginx", s.image, "cat", false}, // its image has nothing there
		{"web", two, "cat", true},
		{"nginx", s.image, "cat", false},
		{"web", two, "cat", true},
		{"web", one, "cat", false},
		{"web", two, "write", true},
		{"web", two, "cat", os.Geteuid() != 0}, // only root can see that the file is the task's
	} {
		run := s.task(s.stack, &api.VolumeSpec{Name: "data", Driver: "local"})
		run.Service = step.service
		run.Spec.Image = step.image
		run.Spec.Entrypoint = []string{"/prog", step.does + "=/data/a"}
		output(t, s.rt, run)
		hidden, err := rt.HiddenFiles(t.Context(), run)
		s.check(err)
		if require.Equal(t, step.isHidden, len(hidden) > 0, "step %d: %v", i, hidden); step.isHidden {
			require.Equal(t, []string{`"a"`}, hidden[0].Names)
			require.Equal(t, api.HoldReason_HOLD_REASON_DECLARED, hidden[0].Hold)
		}
	}
}
