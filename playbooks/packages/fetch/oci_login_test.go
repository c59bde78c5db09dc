package fetch_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/packages/fetch"
)

// logIn stores a login for a server, as `docker login` does.
func logIn(t *testing.T, host, user, password string) {
	dir := t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	config := fmt.Sprintf(`{"auths": {%q: {"username": %q, "password": %q}}}`, host, user, password)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600))
}

// registryWithTokens lists one tag for clients with a token, and counts the requests with a password. It follows
// docs/content/spec/auth/token.md of github.com/distribution/distribution. realm is the host of its token server, or ""
// for its own.
func registryWithTokens(t *testing.T, realm string, passwords *atomic.Int32) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _, hasPassword := r.BasicAuth(); hasPassword {
			passwords.Add(1)
		}
		switch {
		case r.URL.Path == "/token":
			fmt.Fprint(w, `{"token": "t"}`)
		case r.Header.Get("Authorization") == "Bearer t":
			fmt.Fprint(w, `{"tags": ["1.4.0"]}`)
		default:
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token"`, cmp.Or(realm, r.Host)))
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

func TestALocalRegistrySendsNoPasswordElsewhereOverPlainHTTP(t *testing.T) {
	var passwords atomic.Int32
	local := registryWithTokens(t, "192.0.2.1", &passwords)
	logIn(t, local.Listener.Addr().String(), "user", "secret")
	// All connections lead to the test's server, which so stands in for the token server too.
	original := http.DefaultTransport
	defer func() { http.DefaultTransport = original }()
	http.DefaultTransport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", local.Listener.Addr().String())
	}}

	_, err := new(fetch.Client).Versions(t.Context(), "oci://"+local.Listener.Addr().String()+"/acme")
	require.Zero(t, passwords.Load())
	require.ErrorContains(t, err, "refusing to send credentials to 192.0.2.1 over plain HTTP")
}

func TestARedirectToAnotherRegistry(t *testing.T) {
	var passwords atomic.Int32
	target := registryWithTokens(t, "", &passwords)
	alias := httptest.NewServer(http.RedirectHandler(target.URL+"/v2/acme/tags/list", http.StatusTemporaryRedirect))
	defer alias.Close()
	logIn(t, alias.Listener.Addr().String(), "user", "secret")

	versions, err := new(fetch.Client).Versions(t.Context(), "oci://"+alias.Listener.Addr().String()+"/acme")
	require.NoError(t, err)
	require.Equal(t, []string{"1.4.0"}, versions)
	require.Zero(t, passwords.Load())
}
