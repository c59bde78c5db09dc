package render

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAPlanDoesNotClaimWritesToAProjectsFolder(t *testing.T) {
	task := &api.TaskSpec{}
	stack := &api.StackSpec{Services: []*api.ServiceSpec{{
		Name: "web", Task: task, Labels: map[string]string{spec.ComposeSemanticsLabel: "2"},
		Update: &api.RolloutPolicy{Order: api.OrderStopFirst},
	}}}
	mount := func(name string, files ...*api.FileRef) {
		stack.Volumes = append(stack.Volumes, &api.VolumeSpec{Name: name, Files: files})
		task.Mounts = append(task.Mounts, &api.Mount{Type: api.MountVolume, Source: name, Target: "/" + name})
	}
	mount("conf", &api.FileRef{Path: "a"})
	mount("uploads", &api.FileRef{Path: "b"})
	require.Equal(t, "stop-first since it may keep data in /conf or /uploads", orderReason(stack, "s/web"))
	mount("db")
	require.Equal(t, `stop-first since it writes to volume "db"`, orderReason(stack, "s/web"))
}
