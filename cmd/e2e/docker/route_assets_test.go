package docker

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

const sitePlaybook = `
load("@orch//rollout.star", "blue_green")
load("@orch//traffic.star", "guarded")

stack(%q, services = [service("web", image = %q, command = ["/site"], replicas = %d, ports = [8000],
    env = {"VERSION": param("version")}, health = health.http("/", port = 8000, interval = "200ms"),
    update = rollout(%s), routes = [route("shop.test", tls = "internal", assets = "/assets/")])])
`

// Clients load pages and then their scripts throughout an update and its rollback, and never miss one.
func TestAssetsDuringUpdates(t *testing.T) {
	for name, u := range map[string]struct {
		replicas int
		rollout  string
	}{
		"rolling":    {2, `monitor = "1s"`},
		"single":     {1, `monitor = "1s"`},
		"guarded":    {2, `strategy = guarded, params = {"patience": "5s", "standby": "5s"}`},
		"blue-green": {2, `strategy = blue_green, params = {"bake": "1s"}`},
	} {
		t.Run(name, func(t *testing.T) {
			c, secure := e2e.NewLocal(t), e2e.FreePort(t)
			c.UseDocker()
			stack := fmt.Sprintf("assets-%s-%d", name, os.Getpid())
			c.Write("site.star", fmt.Sprintf(sitePlaybook, stack, siteImage(c, stack), u.replicas, u.rollout))
			c.Orch("run", "-d", c.Write("empty.star", `stack("empty")`))
			c.Orch("route", "settings", "--http-port", fmt.Sprint(e2e.FreePort(t)), "--https-port", fmt.Sprint(secure))
			defer c.Orch("stack", "rm", stack, "--yes")
			c.Orch("deploy", "site.star", "--set", "version=1")
			c.Eventually("the site is served", func() bool {
				_, err := fetchPath(siteClient(t, secure, false), "/")
				return err == nil
			})

			visits := visitDuring(t, secure, func() {
				c.Orch("deploy", "site.star", "--set", "version=2")
				c.Orch("rollback", stack, "--yes")
			})
			t.Log("visits by outcome:", visits)
			require.Len(t, visits, 2, "each visit gets the page and the script of one of the versions")
			require.Positive(t, visits["/assets/app-1.js"])
			require.Positive(t, visits["/assets/app-2.js"])
		})
	}
}

// siteImage returns an image with the program in testdata/site. $ORCH_TEST_SITE may name that program, because the user
// of .ci/unprivileged has no Go to build it.
func siteImage(c *e2e.Local, name string) string {
	c.Helper()
	dir, image := c.TempDir(), "orch-test/"+name+":1"
	program := filepath.Join(dir, "site")
	if built := os.Getenv("ORCH_TEST_SITE"); built != "" {
		e2e.CopyProgram(c.T, built, program)
	} else {
		build := e2e.Command(c.T, "go", "build", "-o", program, "./testdata/site")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		e2e.Must(c.T, build.Run())
	}
	e2e.Must(c.T, e2e.Command(c.T, "sh", "-c", `tar -c -C "$0" site | docker import - "$1"`, dir, image).Run())
	c.Cleanup(func() { e2e.Must(c.T, exec.Command("docker", "image", "rm", "-f", image).Run()) })
	return image
}

// siteClient returns a client that sends all requests to an HTTPS port of this machine, and accepts any certificate.
func siteClient(t *testing.T, port int, usesHTTP2 bool) *http.Client {
	client := &http.Client{Timeout: e2e.Awaited, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: usesHTTP2,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port))
		},
	}}
	t.Cleanup(client.CloseIdleConnections)
	return client
}

func fetchPath(client *http.Client, path string) (string, error) {
	r, err := client.Get("https://shop.test" + path)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, r.Status)
	}
	return strings.TrimSpace(string(body)), err
}

// visitDuring has an HTTP/1 and an HTTP/2 client visit the site while change runs. It counts the visits by the script
// that they have loaded, or by their error.
func visitDuring(t *testing.T, port int, change func()) map[string]int {
	var mu sync.Mutex
	visits := map[string]int{}
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, usesHTTP2 := range []bool{false, true} {
		client := siteClient(t, port, usesHTTP2)
		clients.Go(func() {
			for ctx.Err() == nil {
				outcome, err := fetchPath(client, "/")
				if err == nil {
					_, err = fetchPath(client, outcome)
				}
				if err != nil {
					outcome = err.Error()
				}
				mu.Lock()
				visits[outcome]++
				mu.Unlock()
			}
		})
	}
	change()
	return visits
}
