package docker_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/agent/runtime/docker"
	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// engineWith returns an engine that responds to each request for a login with c, or with err.
func engineWith(t *testing.T, c *api.RegistryCredential, err error) *engines.Set {
	server := httptest.NewUnstartedServer(connect.NewUnaryHandler(apiconnect.ImageServiceGetRegistryCredentialProcedure,
		func(
			context.Context, *connect.Request[api.GetRegistryCredentialRequest],
		) (*connect.Response[api.GetRegistryCredentialResponse], error) {
			return connect.NewResponse(&api.GetRegistryCredentialResponse{Credential: c}), err
		}))
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	address := server.Listener.Addr().String()
	return &engines.Set{HTTP: server.Client(), Addresses: func() []string { return []string{address} }}
}

func TestTheClustersLogin(t *testing.T) {
	n := newNode(t, registrytest.Token)
	t.Setenv("PATH", n.config+":"+os.Getenv("PATH"))
	n.write("docker-credential-test", "#!/bin/sh\n"+`echo '{"Username": "user", "Secret": "secret"}'`)
	for c, problem := range map[*api.RegistryCredential]string{
		{Username: registrytest.User, Password: registrytest.Password}: "",
		{Username: registrytest.User, Password: "hunter2"}:             "refused the cluster's login for stack s",

		{IdentityToken: registrytest.IdentityToken}: "",

		{Helper: "test"}: "", {Helper: "gone"}: "is not in PATH", {Helper: "../test"}: "invalid credential helper",
	} {
		digest := n.publish("private/app", "1", c.String())
		n.rt.SetEngines(engineWith(t, c, nil))
		q := &api.ImageQuery{Image: n.Host + "/private/app:1", Pull: api.PullAlways, Stack: "s", Credential: c}
		found, err := n.rt.Resolve(t.Context(), q), n.prepare("private/app:1@"+digest)
		if problem == "" {
			require.NoError(t, err)
			require.Equal(t, digest, found.Digest)
			continue
		}
		for _, text := range []string{found.Problem, fmt.Sprint(err)} {
			require.Contains(t, text, problem)
			require.Contains(t, text, "`orch registry login "+n.Host+"`")
			require.NotContains(t, text, "hunter2")
		}
	}
}

func TestTheNodesLoginIsTheFallback(t *testing.T) {
	n := newNode(t, registrytest.Basic)
	pair := base64.StdEncoding.EncodeToString([]byte(registrytest.User + ":" + registrytest.Password))
	for want, failure := range map[string]error{
		"if the image is private":           nil,
		"the engines are too old":           connect.NewError(connect.CodeUnimplemented, nil),
		"could not get the cluster's login": connect.NewError(connect.CodeUnavailable, nil),
	} {
		n.rt.SetEngines(engineWith(t, nil, failure))
		name := "app:1@" + n.publish("app", "1", want)
		n.write("config.json", "{}")
		err := n.prepare(name)
		require.ErrorContains(t, err, want)
		require.Equal(t, connect.CodeOf(failure) == connect.CodeUnavailable, task.IsHostFault(err), "%v", err)
		n.write("config.json", `{"auths": {"`+n.Host+`": {"auth": "`+pair+`"}}}`)
		n.pull(name)
	}
}

// The daemon here has the responses of Docker's API for /info and for a refused pull (moby, api/swagger.yaml).
func TestADaemonWithMirrorsGetsNoLoginForDockerHub(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	require.NoError(t, err)
	defer os.RemoveAll(secrets)
	for mirrors, want := range map[string]string{``: "with a login", `"http://127.0.0.1:1/"`: "without a login"} {
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/_ping":
			case strings.HasSuffix(r.URL.Path, "/info"):
				fmt.Fprintf(w, `{"RegistryConfig": {"Mirrors": [%s]}}`, mirrors)
			case !strings.HasSuffix(r.URL.Path, "/images/create"):
				http.NotFound(w, r)
			case r.Header.Get("X-Registry-Auth") == "":
				http.Error(w, "pull access denied without a login", http.StatusNotFound)
			default:
				http.Error(w, "pull access denied with a login", http.StatusNotFound)
			}
		}))
		defer daemon.Close()
		rt, err := docker.New(docker.Config{
			Cluster: "c", Host: "tcp://" + daemon.Listener.Addr().String(), SecretsDir: secrets,
			Engines: engineWith(t, &api.RegistryCredential{Username: "ann", Password: "hunter2"}, nil),
		})
		require.NoError(t, err)
		defer rt.Close()
		err = rt.Prepare(t.Context(), &task.Task{ID: "s/web.1#1", Stack: "s", Spec: &api.TaskSpec{Image: "a/b"}}, nil)
		require.ErrorContains(t, err, want)
		require.Equal(t, mirrors != "", strings.Contains(err.Error(), "registry-mirrors"))
	}
}
