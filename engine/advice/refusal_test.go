package advice_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/volume"
)

func TestARefusalOnlyAdvisesWhatIsAccepted(t *testing.T) {
	s := newShop(t, "data")
	abandon := func() error {
		_, err := volume.Abandon(s.State.View(), &api.VolumeRequest{Volume: "shop/data"}, "ann", s.Now)
		return advice.On(s.State.View(), s.Now).Complete(err)
	}
	const refusal = `volume "shop/data" isn't lost: node "a" is up and has it`
	require.EqualError(t, abandon(), refusal+"; `orch volume move shop/data` takes it to another node")
	s.set("b", api.NodeDrain)
	require.EqualError(t, abandon(), refusal)
	s.then(s.SetStack("shop", api.StackRemove))
	require.EqualError(t, abandon(), refusal+"; `orch volume rm shop/data --node a` removes it")
}

func TestSavingDataBeforeARemoval(t *testing.T) {
	s := newShop(t, "data")
	text := func() string {
		v := s.State.View()
		return advice.Text(advice.On(v, s.Now).BeforeRemoval(v.Node("a"))...)
	}
	require.Contains(t, text(), "`orch node drain a --volumes` moves it")
	s.set("b", api.NodeDrain)
	require.NotContains(t, text(), "--volumes")
	require.Contains(t, text(), "`orch node activate b`")
	s.set("b", api.NodeActive)
	s.then(s.NodeDown("a"))
	require.Regexp(t, "^if it is gone for good, `orch volume recover --from a`[^`]*$", text())
}
