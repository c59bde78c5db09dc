package membership

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
	"orch/engine/store"
)

func TestRequestEndsIfItsCallerWasRemovedBeforeTheWatch(t *testing.T) {
	s, err := store.Open(store.Config{
		Dir: t.TempDir(), NodeID: "a", Logger: slog.New(slog.DiscardHandler),
		Layer: store.NewLayer(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}, &tls.Config{}),
	})
	require.NoError(t, err)
	defer s.Close()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx = ca.With(ctx, ca.Identity{Role: ca.Operator, ID: "removed", Verified: true})
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, apiconnect.ClusterServiceTunnelProcedure, nil)

	var cause error
	m := &Member{Store: s}
	m.WhileAllowed(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		cause = context.Cause(r.Context())
	})).ServeHTTP(httptest.NewRecorder(), request)
	require.ErrorContains(t, cause, "no longer, known to the cluster")
}
