package docker

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/engine/api"
)

func TestARedirectToAnotherRegistryGetsAnAnonymousToken(t *testing.T) {
	r := runtimeWithRegistries(t, loopbackIsInsecure)
	target := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer target.Close()
	alias := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		http.Redirect(w, req, "http://"+target.Host+req.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer alias.Close()
	host := alias.Listener.Addr().String()
	// The target would accept this login, but it is meant for the alias.
	login := &api.RegistryCredential{Username: registrytest.User, Password: registrytest.Password}
	check := func(kind, name string) *api.TagAnswer {
		return r.CheckTag(t.Context(), &api.TagQuery{Kind: kind, Image: host + "/" + name, Credential: login})
	}

	digest := target.PutManifest("app", "1", versionFor("linux/amd64", "1"))
	require.Equal(t, digest, check(api.TagHead, "app:1").Digest)
	require.Len(t, check(api.TagPlatforms, "app:1@"+digest).Platforms, 1)

	target.Put("private/app", "1", nil)
	require.Contains(t, check(api.TagHead, "private/app:1").Problem, target.Host+" responds with 401")
	tried := r.CheckLogin(t.Context(), &api.RegistryLoginQuery{Host: host, Credential: login})
	require.Contains(t, tried.Problem, "has not asked for a login")
}
