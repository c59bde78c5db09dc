package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// A node is removed each year. Entries of older command sets must give the same state as they always did.
func TestRemovedNodesAreRemembered(t *testing.T) {
	for set, want := range map[uint32]int{11: 1, 12: 256} {
		s := state.New()
		apply := func(year int64, c *api.Command) {
			c.Version, c.Time = set, &timestamppb.Timestamp{Seconds: year * 365 * 86400}
			require.NoError(t, s.Apply(s.View().Index()+1, c).Err)
		}
		apply(0, &api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Version: set}}})
		for year := range int64(300) {
			id := string(rune('a' + year))
			apply(year, &api.Command{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: id, Name: "n"}}})
			apply(year, &api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: id}}})
		}
		require.Len(t, s.View().Cluster().Removed, want)
	}
}

// The time of its creation decides which archived logs a stack may read.
func TestAStackIsNewEvenIfItsRemovalIsUnfinished(t *testing.T) {
	for set, want := range map[uint32]int64{11: 1, 12: 3} {
		s := state.New()
		deploy := func(base uint64) *api.Command {
			return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
				BaseRelease: base, Release: &api.Release{Stack: "s", Spec: &api.StackSpec{Name: "s"}},
			}}}
		}
		for i, c := range []*api.Command{
			{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Version: set}}}, deploy(0),
			{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "s", Action: api.StackRemove}}},
			deploy(1), deploy(2),
		} {
			c.Version, c.Time = set, &timestamppb.Timestamp{Seconds: int64(i)}
			require.NoError(t, s.Apply(s.View().Index()+1, c).Err)
		}
		require.Equal(t, want, s.View().Stack("s").CreatedAt.Seconds)
		require.EqualValues(t, 1, s.View().NumberedSince(s.View().Stack("s")).Unix())
	}
}
