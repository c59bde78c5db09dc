package docker

import (
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

// The requests are those of `docker run --device` (github.com/docker/cli, cli/command/container/opts.go).
func TestDevices(t *testing.T) {
	q := &request{host: &container.HostConfig{}}
	require.NoError(t, addDevices(q, &task.Task{Spec: &api.TaskSpec{Gpus: "1", Devices: []string{
		"/dev/a=b", "nvidia.com/gpu=all", "/dev/a:/dev/b", "nvidia.com/gpu=0:1", "/dev/a:/dev/b:rw", "/dev/a:r",
	}}}))
	require.Equal(t, []container.DeviceRequest{
		{Driver: "cdi", DeviceIDs: []string{"nvidia.com/gpu=all", "nvidia.com/gpu=0:1"}},
		{Count: 1, Capabilities: [][]string{{"gpu"}}},
	}, q.host.DeviceRequests)
	require.Equal(t, []container.DeviceMapping{
		{PathOnHost: "/dev/a=b", PathInContainer: "/dev/a=b", CgroupPermissions: "rwm"},
		{PathOnHost: "/dev/a", PathInContainer: "/dev/b", CgroupPermissions: "rwm"},
		{PathOnHost: "/dev/a", PathInContainer: "/dev/b", CgroupPermissions: "rw"},
		{PathOnHost: "/dev/a", PathInContainer: "/dev/a", CgroupPermissions: "r"},
	}, q.host.Devices)
}

func TestPodmanGetsNoCDIDevices(t *testing.T) {
	gpu := &api.TaskSpec{Devices: []string{"nvidia.com/gpu=all"}}
	require.ErrorContains(t, checkCDI(gpu, traits{podman: true}), "use Docker Engine")
	require.NoError(t, checkCDI(gpu, traits{}))
	require.NoError(t, checkCDI(&api.TaskSpec{Devices: []string{"/dev/fuse"}}, traits{podman: true}))
}
