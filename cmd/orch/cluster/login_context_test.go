package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func TestLoginKeepsTheKeyThatItReplaces(t *testing.T) {
	t.Setenv("ORCH_CONFIG", t.TempDir())
	contextOf := func(operator string) *clients.Context {
		public, private, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		template := &x509.Certificate{Subject: pkix.Name{CommonName: operator}}
		certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		require.NoError(t, err)
		key, _, err := clients.NewKey()
		require.NoError(t, err)
		c, err := clients.NewContext(&api.OperatorCredentials{ClusterId: "1", Certificate: certificate}, key)
		require.NoError(t, err)
		return c
	}
	admin := contextOf("admin")
	require.NoError(t, clients.WriteContext("prod", admin))
	cmd := &cobra.Command{}
	cmd.SetErr(io.Discard)
	for _, operator := range []string{"ann", "bob"} {
		c := contextOf(operator)
		c.Login = []byte("{}")
		require.NoError(t, saveLogin(cmd, "prod", c))
	}
	names, err := clients.ContextNames()
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"local", "prod", "prod-old"}, names)
	kept, err := clients.ReadContext("prod-old")
	require.NoError(t, err)
	require.Equal(t, admin.Key, kept.Key)
}
