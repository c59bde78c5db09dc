package docker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

func TestNoStartWithoutTheBlockOfLinkLocal(t *testing.T) {
	confined := &task.Task{Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "net"}, BlocksLinkLocal: true}}}
	_, err := new(Runtime).ensureNetworks(t.Context(), confined)
	require.ErrorContains(t, err, "the grant link-local")
	require.True(t, task.IsHostFault(err))
}
