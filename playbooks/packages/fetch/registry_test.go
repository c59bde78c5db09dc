package fetch_test

import (
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	inmemory "github.com/google/go-containerregistry/pkg/registry"
	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/internal/testneed"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

var acme = packages.Content{
	packages.FileName: []byte(`module("acme", version = "1.4.0")`),
	"canary.star":     []byte("def canary(r):\n    return r.succeed()\n"),
}

func module(version string) packages.Module { return packages.Module{Name: "acme", Version: version} }

func need(source, version string) packages.Requirement {
	return packages.Requirement{Name: "acme", Version: version, Source: source}
}

// wants fails the test unless err has the text.
func wants(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestRegistry(t *testing.T) {
	server := httptest.NewServer(inmemory.New(inmemory.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	publishAndFetch(t, strings.TrimPrefix(server.URL, "http://"))
}

// TestDistribution does the same with the registry that most others are made of.
func TestDistribution(t *testing.T) {
	testneed.Time(t)
	testneed.Programs(t, registrytest.DistributionProgram)
	registry, err := registrytest.StartDistribution(t.Context(), registrytest.DistributionConfig{Dir: t.TempDir()})
	require.NoError(t, err)
	defer registry.Close()
	logIn(t, registry.Host, registrytest.User, registrytest.Password)
	publishAndFetch(t, registry.Host)
}

func publishAndFetch(t *testing.T, host string) {
	ctx := t.Context()
	source := "oci://" + host + "/team/acme"
	c := fetch.Client{Cache: t.TempDir()}
	for _, version := range []string{"1.4.0", "1.10.0", "2.0.0-rc.1"} {
		if err := c.Push(ctx, source, module(version), acme); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Push(ctx, source, module("1.4.0"), acme); !errors.Is(err, fetch.ErrPublished) {
		t.Errorf("published again: %v", err)
	}
	other := packages.Content{"x.star": nil}
	wants(t, c.Push(ctx, source, module("1.4.0"), other), "published versions don't change")

	versions, err := c.Versions(ctx, source)
	slices.Sort(versions)
	if err != nil || strings.Join(versions, " ") != "1.10.0 1.4.0 2.0.0-rc.1" || packages.Latest(versions) != "1.10.0" {
		t.Errorf("versions: %v, %v", versions, err)
	}
	got, err := c.Fetch(ctx, need(source, "1.4.0"), acme.Hash())
	if err != nil || got.Hash() != acme.Hash() {
		t.Errorf("got %v, %v", got, err)
	}
	_, err = c.Fetch(ctx, need(source, "1.5.0"), "")
	wants(t, err, "it has no tag 1.5.0; its newest is 1.10.0")
	_, err = c.Fetch(ctx, need(source, "1.10.0"), "h1:other")
	var tampered packages.TamperedError
	if !errors.As(err, &tampered) || tampered.Want != "h1:other" || tampered.Got != acme.Hash() {
		t.Errorf("other content than pinned: %v", err)
	}

	// Offline, only what was fetched is there; what was refused isn't.
	c.Offline = true
	if _, err := c.Fetch(ctx, need(source, "1.4.0"), acme.Hash()); err != nil {
		t.Error(err)
	}
	_, err = c.Fetch(ctx, need(source, "1.10.0"), "")
	wants(t, err, "cannot fetch acme 1.10.0 from "+source+": it isn't in the cache, and --offline is set")

	// A mirror takes the place of the start of a source.
	mirror := packages.Mirror{From: "oci://oci.example.com/", To: "oci://" + host + "/team/"}
	mirrored := fetch.Client{Mirrors: []packages.Mirror{mirror}}
	if _, err := mirrored.Fetch(ctx, need("oci://oci.example.com/acme", "1.4.0"), acme.Hash()); err != nil {
		t.Error(err)
	}
}

func TestDamagedDockerConfig(t *testing.T) {
	server := httptest.NewServer(inmemory.New(inmemory.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="private"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer private.Close()
	config := filepath.Join(t.TempDir(), "config.json")
	t.Setenv("DOCKER_CONFIG", filepath.Dir(config))
	if err := os.WriteFile(config, []byte(`{"auths": `), 0o600); err != nil {
		t.Fatal(err)
	}
	push := func(s *httptest.Server) error {
		address := "oci://" + strings.TrimPrefix(s.URL, "http://") + "/acme"
		return new(fetch.Client).Push(t.Context(), address, module("1.4.0"), acme)
	}
	if err := push(server); err != nil {
		t.Errorf("a registry that needs no credentials: %v", err)
	}
	wants(t, push(private), config)
}
