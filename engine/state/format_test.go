package state_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// The numbers are in files that released binaries read. For a new command set, add its format to format.go and a row
// here; never change a row.
func TestFormatNumbers(t *testing.T) {
	// The keys are the cluster's command set.
	formats := map[uint32]uint32{1: 1, 3: 1, 10: 1, 11: 11, 12: 12, 13: 13, 14: 14, 15: 15}
	require.Contains(t, formats, uint32(state.CommandSet), "say in format.go what the newest command set changes")
	for set, want := range formats {
		s := state.New()
		put := &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Version: set}}
		require.NoError(t, s.Apply(1, &api.Command{Time: timestamppb.Now(), Version: set, Kind: put}).Err)
		written := snapshot(t, s)
		header := &api.SnapshotHeader{}
		require.NoError(t, protodelim.UnmarshalFrom(bytes.NewReader(written[len("orchsnap"):]), header))
		require.Equal(t, want, header.Format, "command set %d", set)
		require.NoError(t, state.New().Restore(bytes.NewReader(written)))
	}
}

func TestUnknownFormats(t *testing.T) {
	restore := func(format uint64) error {
		header := binary.AppendUvarint([]byte{1 << 3}, format)
		return state.New().Restore(bytes.NewReader(append(append([]byte("orchsnap"), byte(len(header))), header...)))
	}
	var newer *state.TooNewError
	err := restore(state.CommandSet + 1)
	require.ErrorAs(t, err, &newer)
	require.ErrorContains(t, err, fmt.Sprintf("needs a newer orch, which supports command set %d; "+
		"this one supports up to %d", state.CommandSet+1, state.CommandSet))
	for _, format := range []uint64{0, 2, 10} {
		require.ErrorContains(t, restore(format), "no version of orch writes format")
	}
}
