package store

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// A folder that a newer binary has used is refused, also if an older snapshot in it could be read.
func TestFolderOfANewerBinary(t *testing.T) {
	const next = state.CommandSet + 1
	entry := func(c *api.Command) func(*testing.T, files, raft.Configuration) {
		return func(t *testing.T, f files, _ raft.Configuration) {
			data, err := proto.Marshal(c)
			require.NoError(t, err)
			require.NoError(t, f.logs.StoreLog(&raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: data}))
		}
	}
	raise := &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: next}}
	for name, write := range map[string]func(*testing.T, files, raft.Configuration){
		"entry":      entry(&api.Command{Version: next}),
		"raised set": entry(&api.Command{Version: state.CommandSet, Kind: raise}),
		"snapshot": func(t *testing.T, f files, voters raft.Configuration) {
			sink, err := f.snaps.Create(raft.SnapshotVersionMax, 2, 1, voters, 1, noTransport())
			require.NoError(t, err)
			_, err = sink.Write([]byte("orchsnap"))
			require.NoError(t, err)
			_, err = protodelim.MarshalTo(sink, &api.SnapshotHeader{Format: next, Index: 2})
			require.NoError(t, err)
			require.NoError(t, sink.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			layer := NewLayer(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}, &tls.Config{})
			defer layer.Close()
			c := Config{Dir: t.TempDir(), NodeID: "a", Address: "127.0.0.1:1", Layer: layer}
			require.NoError(t, Seed(c, state.New().View()))
			require.NoError(t, offline(c, func(f files) error {
				write(t, f, soleVoter(c))
				return nil
			}))
			var newer *state.TooNewError
			require.ErrorAs(t, Recover(c), &newer)
			_, err := Open(c)
			require.ErrorAs(t, err, &newer)
			require.False(t, IsDamage(err))
			require.EqualValues(t, next, newer.Set)
		})
	}
}
