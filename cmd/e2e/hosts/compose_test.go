package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers agent/runtime/docker playbooks/compose cmd/e2e/hosts/testdata/compose*

const composeText = `name: shop
services:
  my_web:
    image: %[1]s
    container_name: storefront
    environment: {UNHEALTHY: "%[2]s"}
    healthcheck: {test: [CMD, /testserver, get, "http://my_web:8888/health"], interval: 200ms}
    deploy: {replicas: 3, update_config: {order: start-first, monitor: 0s, parallelism: 3}}
  seed:
    image: %[1]s
    command: [echo, seeded]
  asker:
    image: %[1]s
    depends_on: [seed]
    ports: [{target: 8888, published: 9093, mode: host}]
`

// TestComposeNamesAndExits: the names of a Compose file resolve across hosts, a health check that uses one checks its
// own task, and a restart of Docker brings back a server without a restart policy, but not a seed.
func TestComposeNamesAndExits(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	first, path := w.Hosts[0], filepath.Join(w.Dir, "compose.yml")
	write := func(unhealthy string) {
		e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, composeText, e2e.Image, unhealthy), 0o644))
	}
	write("")
	if out := w.Orch(first, "run", path); !strings.Contains(out, "seed: exited with code 0") {
		t.Errorf("orch run doesn't say that the seed has exited:\n%s", out)
	}
	doctor := w.Doctor(first)
	doctor.Healed()

	var asker string
	for _, h := range w.Hosts {
		if len(w.Containers("shop-asker", h)) == 0 {
			continue
		}
		asker = h.Name
		answers := func() bool {
			_, ok := w.from(h, "ask", "url", "http://storefront:8888/")
			return ok
		}
		w.Eventually("the container's name leads to the service", answers)
		e2e.Must(t, h.RestartDocker(w.Context()))
		w.Eventually("the server is back", func() bool { return len(w.Containers("shop-asker", w.Hosts...)) == 1 })
		break
	}
	if asker == "" {
		t.Fatal("no host runs the server")
	}
	doctor.Healed()
	w.Orch(first, "run", path)
	if out := w.Orch(first, "logs", "shop/seed"); strings.Count(out, "seeded") != 1 {
		t.Errorf("the seed should have run once:\n%s", out)
	}

	write("yes")
	w.Eventually("a new task fails its check while its predecessors are ready", func() bool {
		out, _ := w.Command(first, "run", "--timeout", "2s", path).CombinedOutput()
		if strings.Contains(string(out), "Converged") {
			t.Fatalf("an unhealthy version was rolled out:\n%s", out)
		}
		return strings.Contains(w.Orch(first, "ps", "shop"), "503")
	})
}
