package docker

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/testneed"
)

// The responses follow these sources:
//   - Docker: fillSecurityOptions in daemon/info.go of moby/moby.
//   - Podman: getSecOpts in pkg/api/handlers/compat/info.go of containers/podman, and /version of Podman 4.3.1.
//   - Docker Desktop, whose source is closed: the output in pull request 1226 of testcontainers/testcontainers-dotnet.
const (
	dockerVersion = `{"Version": "28.5.2", "ApiVersion": "1.51", "Components": [{"Name": "Engine"}]}`
	podmanVersion = `{"Version": "4.3.1", "ApiVersion": "1.41", "Components": [{"Name": "Podman Engine"}]}`
)

// fakeDaemon returns a Runtime whose daemon has these responses. Without info, /info is forbidden.
func fakeDaemon(t *testing.T, version, info string) *Runtime {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch call := path.Base(r.URL.Path); {
		case call == "version":
			fmt.Fprint(w, version)
		case call == "info" && info != "":
			fmt.Fprint(w, info)
		case call == "json" || call == "networks":
			fmt.Fprint(w, "[]")
		case call != "_ping":
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	return runtimeOf(t, server)
}

// runtimeOf returns a Runtime whose daemon is a server, which it closes after the test.
func runtimeOf(t *testing.T, server *httptest.Server) *Runtime {
	t.Cleanup(server.Close)
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	testneed.That(t, "a tmpfs at /dev/shm", err)
	t.Cleanup(func() { os.RemoveAll(secrets) })
	address := server.Listener.Addr()
	r, err := New(Config{Host: address.Network() + "://" + address.String(), SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

func TestKindsOfDaemons(t *testing.T) {
	with := func(option string) string {
		return `{"SecurityOptions": ["name=seccomp,profile=builtin", "name=` + option + `"]}`
	}
	for _, c := range []struct {
		version, info string
		want          traits
		isolated      string
	}{
		{dockerVersion, with("cgroupns"), traits{}, ""},
		{dockerVersion, "", traits{}, ""},
		{dockerVersion, with("selinux"), traits{selinux: true}, ""},
		{dockerVersion, with("userns"), traits{remapped: true}, ""},
		{dockerVersion, with("rootless"), traits{rootless: true, remapped: true}, "rootless Docker"},
		{dockerVersion, `{"OperatingSystem": "Docker Desktop"}`, traits{desktop: true}, "Docker Desktop"},
		{podmanVersion, with("selinux"), traits{podman: true, selinux: true}, ""},
		{podmanVersion, with("rootless"), traits{podman: true, rootless: true, remapped: true}, "rootless Podman"},
	} {
		r := fakeDaemon(t, c.version, c.info)
		got, err := r.traits(t.Context(), 0)
		if (got.registries == nil) != (c.info == "") {
			t.Errorf("%s: the registries are %v", c.info, got.registries)
		}
		if got.registries = nil; got != c.want || err != nil {
			t.Errorf("%s: %+v, %v; want %+v", c.info, got, err, c.want)
		}
		if name, _, _ := strings.Cut(r.Facts(t.Context()).Isolated, " runs"); name != c.isolated {
			t.Errorf("%s: isolated by %q, want %q", c.info, name, c.isolated)
		}
	}
}

// A busy daemon takes seconds for /info, which would leave a registry no time to respond.
func TestResolveUsesTheKnownSettings(t *testing.T) {
	var asked atomic.Int32
	var isReloaded atomic.Bool
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch call := path.Base(r.URL.Path); {
		case call == "version":
			fmt.Fprint(w, dockerVersion)
		case call == "info":
			asked.Add(1)
			insecure := map[bool]string{true: `"127.0.0.0/8"`}[isReloaded.Load()]
			fmt.Fprintf(w, `{"RegistryConfig": {"InsecureRegistryCIDRs": [%s]}}`, insecure)
		case call != "_ping":
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	socket, err := net.Listen("unix", t.TempDir()+"/d.sock")
	require.NoError(t, err)
	server.Listener.Close()
	server.Listener = socket
	server.Start()
	r, remote := runtimeOf(t, server), registrytest.Start(registrytest.Config{})
	defer remote.Close()
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	digest := remote.Put("app", "1", nil)
	query := &api.ImageQuery{Image: remote.Host + "/app:1", Pull: api.PullAlways, Unmetered: true}
	require.Contains(t, r.Resolve(t.Context(), query).Problem, "to insecure-registries")
	isReloaded.Store(true)
	for range 3 {
		got := r.Resolve(t.Context(), query)
		require.Equal(t, digest, got.Digest, got.Problem)
	}
	require.EqualValues(t, 2, asked.Load(), "only a failure makes it read them again")
}

func TestSELinuxLabelsOnlyOwnFiles(t *testing.T) {
	run := &task.Task{
		Spec:  &api.TaskSpec{Mounts: []*api.Mount{{Type: api.MountBind, Source: "/var/log", Target: "/logs"}}},
		Files: []*api.TaskFile{{Name: "key", Secret: true}},
	}
	q := &request{host: &container.HostConfig{}}
	err := errors.Join(addMounts(q, run, nil), addFiles(q, run, []string{"/run/orch/0"}, traits{selinux: true}))
	if err != nil || !slices.Equal(q.host.Binds, []string{"/run/orch/0:/run/secrets/key:ro,Z"}) ||
		len(q.host.Mounts) != 1 || q.host.Mounts[0].Source != "/var/log" {
		t.Errorf("binds %q, mounts %+v, %v", q.host.Binds, q.host.Mounts, err)
	}
	run.Files[0].Path = "/a:b"
	if err := addFiles(q, run, []string{"/run/orch/0"}, traits{selinux: true}); err == nil {
		t.Error("a path with a colon was accepted")
	}
}

func TestDockerDesktopCannotSeeFiles(t *testing.T) {
	denied := errors.New("mounts denied: \nThe path /dev/shm/c/t/0 is not shared from the host " +
		"and is not known to Docker.")
	err := explainMount(denied, "/dev/shm/c/t", traits{desktop: true})
	if !strings.HasPrefix(err.Error(), "secrets and configs are in /dev/shm/c,") {
		t.Error(err)
	}
	if err := explainMount(denied, "/dev/shm/c/other", traits{desktop: true}); err != denied {
		t.Errorf("for another mount: %v", err)
	}
}
