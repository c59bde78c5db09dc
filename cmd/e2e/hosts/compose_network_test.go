package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/runtime/docker playbooks/compose cmd/e2e/hosts/testdata/compose*

// peersText has two services on different nodes that only share an external network, and are healthy once they reach
// each other.
const peersText = `name: %[2]s
services:
  one:
    image: %[1]s
    networks: [%[3]s]
    healthcheck: {test: [CMD, /testserver, get, "http://two:8888/health"], interval: 200ms}
    deploy: {placement: {constraints: [node.hostname==%[4]s]}, update_config: {monitor: 0s}}
  two:
    image: %[1]s
    networks: [%[3]s]
    healthcheck: {test: [CMD, /testserver, get, "http://%[6]s:8888/health"], interval: 200ms}
    deploy: {placement: {constraints: [node.hostname==%[5]s]}, update_config: {monitor: 0s}}
networks: {%[3]s: %[7]s}
`

// TestComposeExternalNetworks: names resolve across hosts on a Docker network and on another project's network, and
// between tasks and other containers on one host. Each project only converges if its health checks reach their names.
func TestComposeExternalNetworks(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	first, second := w.Hosts[0], w.Hosts[1]
	deploy := func(project, network, definition, name string) (string, error) {
		path := filepath.Join(w.Dir, project+".yml")
		text := fmt.Appendf(nil, peersText, e2e.Image, project, network, first.Name, second.Name, name, definition)
		e2e.Must(t, os.WriteFile(path, text, 0o644))
		out, err := w.Command(first, "deploy", "--timeout", "2m", path).CombinedOutput()
		return string(out), err
	}
	converge := func(project, network, definition, name string) {
		t.Helper()
		var out string
		var err error
		w.Eventually("the nodes have reported their networks", func() bool {
			out, err = deploy(project, network, definition, name)
			return !strings.Contains(out, "no stack or node has it")
		})
		if err != nil {
			t.Fatalf("%s doesn't reach %s: %v\n%s", project, name, err, out)
		}
	}
	const external = "{external: true}"
	if out, err := deploy("site", "edge", external, "one"); err == nil || !strings.Contains(out, "creates it first") {
		t.Errorf("a network that doesn't exist isn't refused:\n%s", out)
	}
	converge("proxy", "edge", "{name: edge}", "one.edge")
	converge("site", "edge", external, "proxy-one-1")

	docker := func(h *testhosts.Host, args ...string) {
		t.Helper()
		out, err := e2e.Command(t, "docker", append([]string{"-H", "unix://" + h.Docker}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("docker %v: %v\n%s", args, err, out)
		}
	}
	for _, h := range w.Hosts[:2] {
		docker(h, "network", "create", "shared")
	}
	docker(second, "run", "-d", "--name", "plain", "--network", "shared", e2e.Image)
	converge("left", "shared", external, "plain")
	docker(second, "exec", "plain", "/testserver", "get", "http://left-two-1:8888/health")
	w.Doctor(first).Healed()
}
