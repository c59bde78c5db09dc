package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestReplaceRecordsARenamedPlaybook(t *testing.T) {
	d := newDesk(t)
	deploy := func(file string, replace bool) error {
		d.stack = stackOf("s", container("app"))
		r := &api.ApplyRequest{Bundle: &api.Bundle{Hash: file, Root: file}, Replace: replace}
		defer func() { require.NoError(t, d.world.Advance(time.Minute)) }()
		return errorOf(d.Apply(t.Context(), connect.NewRequest(r)))
	}
	require.NoError(t, deploy("a.star", false))
	refusal := deploy("b.star", false)
	require.NoError(t, deploy("b.star", true))
	require.NoError(t, deploy("b.star", false))
	require.NoError(t, deploy("b.star", true))
	require.ErrorContains(t, refusal, "`orch deploy --replace`")
	require.EqualValues(t, 2, d.View().Stack("s").Release)
	require.EqualValues(t, 1, d.View().Slot("s/app.1").Attempts, "no task was replaced")
}
