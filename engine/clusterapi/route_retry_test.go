package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

func TestRetryOfANameThatUsesAWildcard(t *testing.T) {
	const wildcard, host = "*.preview.test", "a.preview.test"
	d, web := newDesk(t), container("web")
	web.Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP}}
	for _, name := range []string{wildcard, host} {
		web.Routes = append(web.Routes, &api.RouteSpec{Host: name, Path: "/", Port: 80, Tls: api.TLSAcme})
	}
	_, err := d.world.Apply(stackOf("s", web), "run")
	require.NoError(t, err)
	require.NoError(t, d.world.Settle())
	issuer, later := state.WithRouteDefaults(nil).Directories[0].Url, timestamppb.New(time.Now().Add(time.Hour))
	failing := &api.Certificate{
		Name: wildcard, Chain: [][]byte{{1}}, Key: []byte{1}, Issuer: issuer, RenewsAt: later, ExpiresAt: later,
		Failures: []*api.CertificateFailure{{Issuer: issuer, Count: 5, At: timestamppb.Now(), RetryAt: later}},
	}
	_, err = d.world.Propose(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{Certificate: failing}}})
	require.NoError(t, err)

	_, err = d.RetryRoute(d.caller("ann", api.RoleAdmin), connect.NewRequest(&api.RetryRouteRequest{Host: host}))
	require.NoError(t, err)
	require.Nil(t, d.View().Certificate(wildcard).Failures[0].RetryAt)
}
