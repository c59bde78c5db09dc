package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func TestSeveralServicesCouldLoadADump(t *testing.T) {
	const task = `task {mounts {type: "volume" source: "data" target: "/data"}}`
	h := &history{T: t, State: state.New(), set: state.CommandSet}
	h.declare(`services {name: "files" ` + task + `} services {name: "postgres" ` + task + `}`)
	_, err := h.View().LoaderOf(&api.BackupRun{
		Kind: api.RunRestore, Subject: "app/data", Backup: &api.Backup{Spec: &api.BackupSpec{Service: "db"}},
	})
	require.ErrorContains(t, err, "several services of stack app write to volume data (files, postgres)")
}
