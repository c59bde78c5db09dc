package clusterapi

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

// silentNodes never respond.
type silentNodes struct{ Nodes }

func (silentNodes) Ask(context.Context, string, *api.Ask) (*api.Answer, error) {
	return nil, context.DeadlineExceeded
}

func TestANodeThatDoesNotRespondProvesNoPortOpen(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1,
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "app:1"},
	}
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	v := w.State.View()
	found := (&Server{Nodes: silentNodes{}}).closedPort(t.Context(), v, v.Service("app/web"))
	require.Contains(t, found.GetText(), "could not be checked")
}
