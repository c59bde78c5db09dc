package engine_test

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/ca"
)

func TestARotationEndsRaftConnectionsOfTheOldCA(t *testing.T) {
	h := found(t, t.TempDir())
	port := httptest.NewServer(http.NotFoundHandler()) // stands in for the engine, which doesn't run
	defer port.Close()
	key, csr := request(t)
	joined, err := h.local.Admit(t.Context(), connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: "n2-id", Name: "n2", Role: api.RoleEngine, EngineAddress: port.Listener.Addr().String(),
	}))
	require.NoError(t, err)
	wallet, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: joined.Msg.Certificate, Roots: joined.Msg.Roots})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := (&tls.Dialer{Config: wallet.Client(ca.ProtoRaft)}).DialContext(ctx, "tcp", h.Address())
	require.NoError(t, err)
	defer c.Close()

	_, err = h.local.RotateCA(t.Context(), connect.NewRequest(&api.RotateCARequest{}))
	require.NoError(t, err)
	require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err = c.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.NotContains(t, h.wallet.Credentials().Roots, joined.Msg.Roots[0])
}
