package membership

import (
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/state"
	"orch/engine/store"
)

// An engine that is promoted again receives the cluster's history, which begins with that engine and without autolock.
func TestKeysStayLockedWhileTheirEngineJoins(t *testing.T) {
	require.ErrorIs(t, readKeysAfterRelock(t, store.Config{Joins: true}), datadir.ErrLocked)
	require.NoError(t, readKeysAfterRelock(t, store.Config{}))
}

// readKeysAfterRelock applies a cluster's first entries on an engine whose keys are locked.
func readKeysAfterRelock(t *testing.T, config store.Config) error {
	f, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.SetUnlockKey(datadir.NewUnlockKey()))
	config.NodeID, config.Address = "a", "a"
	config.Layer = store.NewLayer(&net.TCPAddr{}, &tls.Config{})
	s, err := store.Open(config)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Bootstrap()) // stands in for a leader that sends the entries
	<-s.Leading()

	for _, c := range []*api.Command{
		{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Name: "prod", Version: state.CommandSet}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "a", Name: "a", Role: api.RoleEngine}}},
	} {
		c.Time = timestamppb.Now()
		_, err := s.Propose(t.Context(), c)
		require.NoError(t, err)
	}
	m := &Member{ID: "a", Folder: f, Store: s, Enroll: &enroll.Server{}, Logger: slog.New(slog.DiscardHandler)}
	m.Relock()
	onDisk, err := datadir.Read(f.Dir)
	require.NoError(t, err)
	_, err = onDisk.Keys()
	return err
}
