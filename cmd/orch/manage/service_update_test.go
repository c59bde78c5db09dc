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

func TestUpdateHonorsQuotesInArgs(t *testing.T) {
	for line, want := range map[string][]string{
		`sh -c 'echo "a  b"'`:    {"sh", "-c", `echo "a  b"`},
		`--name="a \" b" ''`:     {`--name=a " b`, ""},
		`'it'\''s here'`:         {"it's here"},
		"'a\nb'\nc\n":            {"a\nb", "c"},
		`it's Ann's "open end`:   {"it's", "Ann's", `"open`, "end"},
		`{"a":1} #fff \d+ 'a b'`: {`{"a":1}`, "#fff", `\d+`, "a b"},
		"":                       nil,
	} {
		require.Equal(t, want, updatedTask(t, "args", line).Command, line)
	}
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
