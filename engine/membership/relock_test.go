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

// A new engine receives the cluster's history, which begins without autolock.
func TestKeysStayLockedUntilTheLogReachesTheirEngine(t *testing.T) {
	f, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.SetUnlockKey(datadir.NewUnlockKey()))
	s, err := store.Open(store.Config{NodeID: "a", Address: "a", Layer: store.NewLayer(&net.TCPAddr{}, &tls.Config{})})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Bootstrap())
	<-s.Leading()

	m := &Member{ID: "b", Folder: f, Store: s, Enroll: &enroll.Server{}, Logger: slog.New(slog.DiscardHandler)}
	readKeysAfter := func(c *api.Command) error {
		c.Time = timestamppb.Now()
		_, err := s.Propose(t.Context(), c)
		require.NoError(t, err)
		m.Relock()
		onDisk, err := datadir.Read(f.Dir)
		require.NoError(t, err)
		_, err = onDisk.Keys()
		return err
	}
	create := &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Name: "prod", Version: state.CommandSet}}
	require.ErrorIs(t, readKeysAfter(&api.Command{Kind: create}), datadir.ErrLocked)
	join := &api.Command_PutNode{PutNode: &api.Node{Id: "b", Name: "b", Role: api.RoleEngine}}
	require.NoError(t, readKeysAfter(&api.Command{Kind: join}))
}
