package manage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestRemovingAndAddingAPortRepublishesIt(t *testing.T) {
	for _, ports := range [][]*api.PortSpec{{{Target: 80, Publish: 8080, Protocol: "tcp"}}, nil} {
		svc := &api.ServiceSpec{Ports: ports}
		f := &updateFlags{publishRm: []string{"80"}, publishAdd: []string{"8081:80"}}
		changes, err := f.changes(serviceUpdate(), svc)
		require.NoError(t, err)
		require.NoError(t, spec.Edit(svc, changes))
		require.Len(t, svc.Ports, 1)
		require.EqualValues(t, 8081, svc.Ports[0].Publish)
	}
}

// updatedTask returns the task of an empty service after an update with one flag.
func updatedTask(t *testing.T, flag, value string) *api.TaskSpec {
	cmd := serviceUpdate()
	require.NoError(t, cmd.Flags().Set(flag, value))
	svc := &api.ServiceSpec{}
	changes, err := (&updateFlags{}).changes(cmd, svc)
	require.NoError(t, err)
	require.NoError(t, spec.Edit(svc, changes))
	return svc.Task
}

// Scripts that were written for 0.2.0 may rely on this.
func TestUpdatePassesQuotesInArgsOn(t *testing.T) {
	require.Equal(t, []string{"serve", `--name="a"`}, updatedTask(t, "args", `serve --name="a"`).Command)
}

func TestUpdateRoundsCPUs(t *testing.T) {
	require.EqualValues(t, 1001, updatedTask(t, "limit-cpu", "1.001").Resources.CpusLimitMilli)
}

func TestUpdateRefusesAnInvalidPort(t *testing.T) {
	for _, port := range []string{"x:80", ":80", "70000:80", "80:x", "80"} {
		_, err := (&updateFlags{publishAdd: []string{port}}).changes(serviceUpdate(), &api.ServiceSpec{})
		require.ErrorContains(t, err, "write PUBLISHED:TARGET", port)
	}
}
