package docker

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/engine/api"
)

func TestFailedPullsNameTheirCause(t *testing.T) {
	const head, logIn = `Head "https://r.test/v2/a/b/manifests/1": `, "`orch registry login r.test`"
	l := login{host: "r.test", stack: "s", isFromCluster: true}
	for printed, want := range map[string]string{
		head + "denied: denied": logIn, // github.com/dexidp/dex/issues/2672
		head + "unauthorized":   logIn, // github.com/vortexntnu/vortex-auv/issues/357
		// The words of containerd, from github.com/akuity/kargo/pull/778.
		"failed to authorize: failed to fetch oauth token: unexpected status: 403 Forbidden": logIn,
		// Docker passes on ErrSchemeMismatch of net/http.
		`Get "https://r.test/v2/": http: server gave HTTP response to HTTPS client`: `"r.test" to insecure-registries`,
	} {
		require.ErrorContains(t, l.explain(errors.New(printed)), want)
	}
	ofDisk := errors.New("failed to register layer: mkdir /a: permission denied")
	require.Equal(t, ofDisk, l.explain(ofDisk))
}

// runtimeWithRegistries returns a runtime whose daemon has no images, and this RegistryConfig.
func runtimeWithRegistries(t *testing.T, config string) *Runtime {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch call := path.Base(r.URL.Path); {
		case call == "version":
			fmt.Fprint(w, dockerVersion)
		case call == "info":
			fmt.Fprintf(w, `{"RegistryConfig": %s}`, config)
		case call != "_ping":
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	socket, err := net.Listen("unix", t.TempDir()+"/d.sock")
	require.NoError(t, err)
	server.Listener.Close()
	server.Listener = socket
	server.Start()
	return runtimeOf(t, server)
}

func TestCheckLogin(t *testing.T) {
	r := runtimeWithRegistries(t, `{"InsecureRegistryCIDRs": ["127.0.0.0/8"]}`)
	right := &api.RegistryCredential{Username: registrytest.User, Password: registrytest.Password}
	wrong := &api.RegistryCredential{Username: registrytest.User, Password: "hunter2"}
	for _, auth := range []registrytest.Auth{registrytest.Basic, registrytest.Token, registrytest.GHCR} {
		remote := registrytest.Start(registrytest.Config{Auth: auth, RetryAfter: "60"})
		defer remote.Close()
		check := func(c *api.RegistryCredential) *api.RegistryLoginCheck {
			return r.CheckLogin(t.Context(), &api.RegistryLoginQuery{Host: remote.Host, Credential: c})
		}
		require.Empty(t, check(right).Problem)
		require.True(t, check(wrong).Refused)
		require.NotContains(t, check(wrong).Problem, wrong.Password)
		require.Contains(t, check(&api.RegistryCredential{Helper: "gone"}).Problem, "is not in PATH")

		lookup := &api.ImageQuery{Image: remote.Host + "/private/app:1", Unmetered: true, Credential: wrong}
		require.Contains(t, r.Resolve(t.Context(), lookup).Problem, "`orch registry login "+remote.Host+"`")

		for _, mode := range []registrytest.Mode{registrytest.Down, registrytest.Throttled} {
			remote.SetMode(mode)
			require.NotEmpty(t, check(right).Problem)
			require.False(t, check(right).Refused)
		}
	}

	open := registrytest.Start(registrytest.Config{})
	defer open.Close()
	q := &api.RegistryLoginQuery{Host: open.Host, Credential: wrong}
	require.Contains(t, r.CheckLogin(t.Context(), q).Problem, "has not asked for a login")
	require.Contains(t, runtimeWithRegistries(t, "{}").CheckLogin(t.Context(), q).Problem, "insecure-registries")
}

func TestFactsHaveTheRoomForVolumes(t *testing.T) {
	r := runtimeWithRegistries(t, "{}")
	require.Nil(t, r.Facts(t.Context()).RoomForVolumes, "the daemon has named no folder")

	root := t.TempDir()
	require.NoError(t, os.Mkdir(root+"/volumes", 0o700))
	r.knownTraits = traits{root: root}
	for _, isLocal := range []bool{true, false} {
		r.cfg.IsOnLocalDisk = func(string) bool { return isLocal }
		require.Equal(t, isLocal, r.Facts(t.Context()).GetRoomForVolumes() > 0)
	}
}

func TestAPullOfAMissingDigestNamesTheWayOut(t *testing.T) {
	r := runtimeWithRegistries(t, "{}") // its daemon responds to a pull with 404, as Docker does for such an image
	pull := func(ref string) string {
		_, err := r.pull(t.Context(), "shop", ref, func(string) {})
		require.Error(t, err)
		return err.Error()
	}
	require.Contains(t, pull("r.test/app:1@sha256:"+strings.Repeat("a", 64)), "`orch stack refresh shop`")
	require.NotContains(t, pull("r.test/app:1"), "refresh")
}
