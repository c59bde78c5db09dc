package proxy

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTotalsHaveTheRequestsOfATroubledService(t *testing.T) {
	fail := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }
	server := httptest.NewServer(http.HandlerFunc(fail))
	defer server.Close()
	port := free(t)
	a := begin(t, t.TempDir())
	a.configure(t, route(port, "http", &api.Target{TaskId: "s/web.1#1", Address: server.Listener.Addr().String()}))
	response, err := server.Client().Get("http://" + at(port))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())

	totals, err := a.Totals(t.Context())
	require.NoError(t, err)
	require.Len(t, totals.Troubled, 1)
	require.Equal(t, "s/web.1#1", totals.Troubled[0].Task)
	require.EqualValues(t, 1, totals.Troubled[0].Seconds[0].Failed)
}
