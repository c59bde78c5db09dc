package advice_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/advice"
	"orch/engine/api"
)

// fill lets a node report that shop/data has filled its disk.
func (s shop) fill(node string) {
	facts := proto.CloneOf(s.State.View().Node(node).Facts)
	facts.Shortages = []*api.Shortage{{
		Resource: api.ResourceDisk, Path: "/", NearlyFull: true,
		Consumers: []*api.Consumer{{Kind: api.ConsumerVolume, Name: "shop/data"}},
	}}
	_, err := s.Propose(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: node, Facts: facts}}})
	require.NoError(s.t, err)
}

func TestAFailedMoveIsNotRepeatedToAFullNode(t *testing.T) {
	s := newShop(t, "data")
	s.then(s.NodeUp(&api.Node{Id: "c"}))
	retry := func() string {
		v := s.State.View()
		row := proto.CloneOf(v.CopyOn("shop/data", "a"))
		row.Operation = &api.VolumeOperation{Id: "1", Kind: api.OperationMove, Target: "b", Outcome: api.OutcomeFailed}
		return advice.Text(advice.On(v, s.Now).Retry(row).GetSteps()...)
	}
	require.Contains(t, retry(), "`orch volume move shop/data b`")
	s.fill("b")
	require.Contains(t, retry(), "`orch volume move shop/data c`")
}

func TestAVolumeOnlyLeavesAFullDiskIfItCan(t *testing.T) {
	s := newShop(t, "data")
	text := func() string {
		v := s.State.View()
		return advice.Text(advice.On(v, s.Now).MoreRoom(v.CopyOn("shop/data", "a")).GetSteps()...)
	}
	require.Empty(t, text())
	s.fill("a")
	require.Contains(t, text(), "`orch volume move shop/data b`")
	require.Contains(t, text(), "`orch volume purge shop/data --node a` frees this disk")

	s.stack.Services[0].Placement = &api.Placement{Constraints: []string{"node.hostname == a"}}
	s.deploy()
	require.Empty(t, text(), "it is pinned")

	s.stack.Services[0].Placement = nil
	s.deploy()
	require.NotEmpty(t, text())
	s.fill("b")
	require.Empty(t, text(), "no node has room")
}
