package docker_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

// Whether Docker lacks CDI or only this device, the error says that it is about CDI.
func TestAMissingCDIDevice(t *testing.T) {
	_, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	spec := &api.TaskSpec{Image: ref, Command: []string{"/prog"}, Devices: []string{"example.com/none=all"}}
	run := &task.Task{ID: "s/web.1#1", Stack: "s", Spec: spec}
	defer rt.Remove(context.Background(), run.ID)
	require.NoError(t, rt.Prepare(t.Context(), run, nil))
	_, err := rt.Start(t.Context(), run)
	require.ErrorContains(t, err, "CDI")
}
