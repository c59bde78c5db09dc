package engines

import (
	"context"
	"errors"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// refusing returns an engine that refuses the first requests for a login with a code, and then has one.
func refusing(t *testing.T, times int32, code connect.Code) *Set {
	var requests atomic.Int32
	server := httptest.NewUnstartedServer(connect.NewUnaryHandler(apiconnect.ImageServiceGetRegistryCredentialProcedure,
		func(
			_ context.Context, r *connect.Request[api.GetRegistryCredentialRequest],
		) (*connect.Response[api.GetRegistryCredentialResponse], error) {
			if requests.Add(1) <= times {
				return nil, connect.NewError(code, errors.New("refused"))
			}
			c := &api.RegistryCredential{Password: r.Msg.Host + " " + r.Msg.Stack}
			return connect.NewResponse(&api.GetRegistryCredentialResponse{Credential: c}), nil
		}))
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return &Set{HTTP: server.Client(), Addresses: func() []string { return []string{server.Listener.Addr().String()} }}
}

func TestRegistryLogin(t *testing.T) {
	c, err := refusing(t, 1, connect.CodeFailedPrecondition).RegistryLogin(t.Context(), "ghcr.io", "shop")
	require.NoError(t, err, "a follower that lags is asked again")
	require.Equal(t, "ghcr.io shop", c.Password)

	_, err = refusing(t, loginRounds, connect.CodeFailedPrecondition).RegistryLogin(t.Context(), "ghcr.io", "shop")
	require.ErrorContains(t, err, "refused")
	_, err = refusing(t, 1, connect.CodeUnavailable).RegistryLogin(t.Context(), "ghcr.io", "shop")
	require.ErrorContains(t, err, "refused", "a pull doesn't wait for engines that are down")
	_, err = refusing(t, 1, connect.CodeUnimplemented).RegistryLogin(t.Context(), "ghcr.io", "shop")
	require.ErrorContains(t, err, "too old")
}
