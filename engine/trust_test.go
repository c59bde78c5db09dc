package engine_test

import (
	"crypto/x509"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
	"orch/engine/security/login/testprovider"
)

// The certificate of a CI job lasts an hour, and nothing that the job may call gives it a longer one.
func TestCiLoginCannotBeExtended(t *testing.T) {
	ci, stop := testprovider.GitLabCI()
	defer stop()
	h := found(t, t.TempDir())
	admin, wallet := h.operator("ann", "admin")
	call(t, admin.PutCiRule, &api.PutCiRuleRequest{Rule: &api.CiRule{
		Provider: "gitlab", Issuer: ci.Issuer, Role: api.RoleView,
		Claims: map[string]string{"project_id": "20", "ref_path": "refs/*"},
	}})
	client := func(c ca.Credentials) apiconnect.ClusterServiceClient {
		c.Roots = wallet.Credentials().Roots
		w, err := ca.NewWallet(c)
		require.NoError(t, err)
		return apiconnect.NewClusterServiceClient(h.http(w), "https://"+h.Address())
	}
	key, csr := request(t)
	audience := call(t, admin.GetLogin, &api.GetLoginRequest{}).CiAudience
	login := &api.LoginRequest{CiToken: ci.Token(audience, nil), Csr: csr}
	nobody := client(ca.Credentials{})
	first := call(t, nobody.Login, login)
	again := call(t, nobody.Login, login) // as after a lost response
	var ends []time.Time
	for _, creds := range []*api.OperatorCredentials{first, again} {
		leaf, err := x509.ParseCertificate(creds.Certificate)
		require.NoError(t, err)
		ends = append(ends, leaf.NotAfter)
	}
	require.WithinDuration(t, time.Now().Add(time.Hour), ends[0], 5*time.Minute)
	require.WithinDuration(t, ends[0], ends[1], time.Minute)

	_, login.Csr = request(t)
	_, err := nobody.Login(t.Context(), connect.NewRequest(login))
	require.ErrorContains(t, err, "already been used")

	job := client(ca.Credentials{Key: key, Certificate: first.Certificate})
	call(t, job.ListStacks, &api.ListStacksRequest{})
	_, err = job.RenewOperator(t.Context(), connect.NewRequest(&api.RenewOperatorRequest{Csr: csr}))
	require.ErrorContains(t, err, "must log in again")
	_, err = job.CreateLoginLink(t.Context(), connect.NewRequest(&api.CreateLoginLinkRequest{}))
	require.ErrorContains(t, err, "needs no link")
}
