package clusterapi_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// lateNodes only connect once somebody waits for them, as after an election.
type lateNodes struct{ connected sync.Map }

func (l *lateNodes) AwaitConnected(_ context.Context, node string) bool {
	l.connected.Store(node, true)
	return true
}

func (l *lateNodes) Ask(_ context.Context, node string, _ *api.Ask) (*api.Answer, error) {
	if _, ok := l.connected.Load(node); !ok {
		return nil, errors.New("it is not connected")
	}
	return &api.Answer{}, nil
}

func TestNetworkCheckWaitsForSessions(t *testing.T) {
	d := newDesk(t)
	d.Nodes = &lateNodes{}
	r, err := d.CheckNetworks(t.Context(), connect.NewRequest(&api.CheckNetworksRequest{}))
	require.NoError(t, err)
	require.Empty(t, r.Msg.Findings)
}

func TestGlobalServiceCanDoWithoutASickNode(t *testing.T) {
	d := newDesk(t)
	for _, image := range []string{"web:1", "web:2"} {
		d.tags[image] = &api.ImageDigest{Local: true}
	}
	deploy := func(image string) error {
		d.declare(api.PullMissing, image)
		d.stack.Services[0].Mode, d.stack.Services[0].Replicas = api.ModeGlobal, 0
		_, err := d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: image}}))
		return err
	}
	require.NoError(t, deploy("web:1"))
	require.NoError(t, errors.Join(d.world.DockerHangs("b"), d.world.Settle()))
	require.NoError(t, deploy("web:2"))
	require.NoError(t, d.world.Advance(time.Minute))
	require.Equal(t, api.OutcomeSucceeded, d.world.State.View().Release(d.stack.Name, 2).Outcome)
}
