package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// Apply follows the sources of releases, and would never end if one were its own.
func TestAReleaseIsNotItsOwnSource(t *testing.T) {
	s, r := New(), &api.Release{Stack: "app", Spec: &api.StackSpec{Name: "app"}, Repeats: 1}
	put := &api.Command_PutRelease{PutRelease: &api.PutRelease{Release: r}}
	require.NoError(t, s.Apply(1, &api.Command{Version: CommandSet, Kind: put}).Err)
	require.Nil(t, s.View().baseOf(s.View().Release("app", 1)))
}
