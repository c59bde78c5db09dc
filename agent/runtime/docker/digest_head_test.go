package docker

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/stretchr/testify/require"
)

// localDaemon returns a Runtime whose daemon listens on a socket, and calls onInfo before it responds to /info.
func localDaemon(t *testing.T, onInfo func(*http.Request)) *Runtime {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "version":
			fmt.Fprint(w, dockerVersion)
		case "info":
			onInfo(r)
			fmt.Fprint(w, `{"RegistryConfig": {"InsecureRegistryCIDRs": ["127.0.0.0/8"]}}`)
		}
	}))
	listener, err := net.Listen("unix", t.TempDir()+"/s")
	require.NoError(t, err)
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	return runtimeOf(t, server)
}

// imageAt returns the name of an image in the registry that a server stands for.
func imageAt(t *testing.T, server *httptest.Server) reference.Named {
	image, err := reference.ParseNormalizedNamed(server.Listener.Addr().String() + "/app:1")
	require.NoError(t, err)
	return image
}

func TestSettingsAreReadAgainForAnUnreachableRegistry(t *testing.T) {
	var reads atomic.Int32
	r := localDaemon(t, func(*http.Request) { reads.Add(1) })
	empty := httptest.NewServer(http.NotFoundHandler())
	defer empty.Close()
	gone := httptest.NewServer(http.NotFoundHandler())
	gone.Close()
	readsSettings := func(server *httptest.Server) bool {
		before := reads.Load()
		_, err := r.head(t.Context(), imageAt(t, server), registry.AuthConfig{})
		require.Error(t, err)
		return reads.Load() > before
	}

	readsSettings(gone)
	require.False(t, readsSettings(empty), "this registry has not failed")
	require.True(t, readsSettings(gone), "another registry's response says nothing about this one")
}

func TestSilentDockerIsNoSilentRegistry(t *testing.T) {
	r := localDaemon(t, func(r *http.Request) { <-r.Context().Done() })
	empty := httptest.NewServer(http.NotFoundHandler())
	defer empty.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := r.registryDigest(ctx, imageAt(t, empty), login{}, mayBeMetered)
	require.EqualError(t, err, "timed out waiting for the settings of this node's Docker")
}
