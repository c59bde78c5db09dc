package clusterapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

func TestViewersGetNoTokenOfTheCollector(t *testing.T) {
	const address = "https://me:secret@collector/v1/traces?token=secret"
	w, settings := simulate.New(), &api.RouteSettings{Tracing: &api.Tracing{Url: address}}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: settings}})
	require.NoError(t, err)
	require.Equal(t, "https://xxxxx@collector/v1/traces?xxxxx", routeSettings(w.State.View()).Settings.Tracing.Url)
	require.Equal(t, address, w.State.View().RouteSettings().Tracing.Url)
}
