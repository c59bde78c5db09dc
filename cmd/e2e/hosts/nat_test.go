package hosts

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane agent/volume engine/dispatch engine/volume cmd/e2e/hosts/volume_nat_test.go

const farText = `stack("far", services = [service("web", image = %q, mode = "global", stop_grace = "1s",
    networks = [network("back")], ports = [port(8888, publish = 9090), port(8888, publish = 9091, protocol = "http")],
    health = health.http("/health", port = 8888, interval = "200ms"), update = rollout(monitor = "0s"))])
`

// get requests a URL from a host, as those behind NAT can only be reached from there. text is the first word of the
// response: the container's id.
func (w *world) get(h *testhosts.Host, url string) (text string, ok bool) {
	return w.getWithin(3*time.Second, h, url)
}

// getWithin is like get, with another timeout. A request that isn't repeated needs a long one.
func (w *world) getWithin(timeout time.Duration, h *testhosts.Host, url string) (text string, ok bool) {
	out, err := e2e.On(w.T, h, "curl", "-sf", "-m", fmt.Sprint(timeout.Seconds()), url).Output()
	words := strings.Fields(string(out))
	if err != nil || len(words) == 0 {
		return "", false
	}
	return words[0], true
}

// everyOne waits until a task of each host has answered the URL.
func (w *world) everyOne(h *testhosts.Host, url string) {
	w.Helper()
	seen := map[string]bool{}
	w.Eventually(h.Name+" is answered by all at "+url, func() bool {
		if text, ok := w.get(h, url); ok {
			seen[text] = true
		}
		return len(seen) == len(w.Hosts)
	})
}

// TestClusterBehindNAT: two of three hosts are behind different NATs. Both reach the first one.
func TestClusterBehindNAT(t *testing.T) {
	t.Parallel()
	w := newHosts(t, testhosts.Options{Docker: true, NAT: 2})
	lead := w.Hosts[0]
	w.Orch(lead, "cluster", "init", "--advertise", lead.Addr)
	token := strings.TrimSpace(w.Orch(lead, "cluster", "token", "-q", "worker"))
	for _, h := range w.Hosts[1:] {
		w.Orch(h, "join", "--token", token, lead.Addr)
	}
	w.parts(
		part{"hosts reach each other through a relay", (*world).relayed},
		part{"volumes move between them", (*world).movesBehindNAT},
	)
}

// relayed: once the first host is labelled as a relay, all hosts reach each other, by published ports and on networks.
func (w *world) relayed() {
	t, lead := w.T, w.Hosts[0]
	path := filepath.Join(w.Dir, "far.star")
	e2e.Must(t, os.WriteFile(path, []byte(fmt.Sprintf(farText, e2e.Image)), 0o644))
	w.Orch(lead, "run", path)
	for _, port := range []int{9090, 9091} {
		w.everyOne(lead, fmt.Sprintf("http://127.0.0.1:%d/", port))
	}
	e2e.Says(t, w.Orch(lead, "exec", "far/web.n3", "/testserver", "echo", "from afar"), "from afar") // by a tunnel
	out, err := w.Command(lead, "network", "check").CombinedOutput()
	if out = []byte(strings.Join(strings.Fields(string(out)), " ")); err == nil ||
		!strings.Contains(string(out), "n2 n3 mesh WRONG both are behind NAT") ||
		!strings.Contains(string(out), "label a node that both reach with `orch node label NODE mesh-relay=yes`") {
		t.Errorf("without a relay: %v\n%s", err, out)
	}
	w.Orch(lead, "node", "label", "n3", "mesh-relay=yes")
	w.Eventually("it is told that one behind NAT can't relay", func() bool {
		out, err := w.Command(lead, "network", "check").Output()
		return err != nil && strings.Contains(string(out),
			"it is labelled mesh-relay, but behind NAT itself ("+w.Hosts[2].Outside+")")
	})
	w.Orch(lead, "node", "label", "n3", "mesh-relay-")
	w.Orch(lead, "node", "label", "n1", "mesh-relay=yes")
	w.reachFar()
	if out := w.Orch(lead, "network", "check"); strings.Contains(out, "WRONG") || strings.Count(out, " mesh ") != 6 ||
		strings.Count(out, " packets ") != 6 {
		t.Errorf("orch network check:\n%s", out)
	}
	if out := w.Orch(lead, "node", "inspect", "n2"); !strings.Contains(out, "others see "+w.Hosts[1].Outside) {
		t.Errorf("orch node inspect:\n%s", out)
	}
	e2e.Must(t, lead.KillAll("orch-proxy")) // the mesh relay restarts
	w.reachFar()
	far := w.Hosts[2]
	e2e.Must(t, far.Cut())
	w.Eventually("one behind NAT is down", func() bool { return w.states(lead)["down"] == 1 })
	w.Doctor(lead).Finds("node " + far.Name + ": it has been down")
	e2e.Must(t, far.Heal())
	w.Eventually("it is up again, and all tasks are ready", func() bool {
		var tasks []e2e.Task
		return w.states(lead)["up"] == 3 && w.Ask(lead, &tasks, "ps", "far") && len(tasks) == 3 &&
			!slices.ContainsFunc(tasks, func(t e2e.Task) bool { return !t.Status.Ready })
	})
	w.reachFar()
	w.Doctor(lead).Healed()
	w.Remove("far")
	w.Eventually("its name is free", func() bool { return !strings.Contains(w.Orch(lead, "stack", "ls"), "far") })
}

// states returns how many nodes have each status, as a host sees them.
func (w *world) states(h *testhosts.Host) map[string]int {
	var nodes []struct{ Status string }
	all := map[string]int{}
	if w.Ask(h, &nodes, "node", "ls") {
		for _, n := range nodes {
			all[n.Status]++
		}
	}
	return all
}

// reachFar waits until each host reaches the tasks of all hosts, by published ports and on their network.
func (w *world) reachFar() {
	w.Helper()
	for _, h := range w.Hosts {
		for _, port := range []int{9090, 9091} {
			w.everyOne(h, fmt.Sprintf("http://127.0.0.1:%d/", port))
		}
		var id string
		for c, name := range w.Containers("far", h) {
			if name == h.Name {
				id = c
			}
		}
		out, err := e2e.On(w.T, h, "docker", "inspect", "-f",
			"{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id).Output()
		e2e.Must(w.T, err)
		w.everyOne(h, fmt.Sprintf("http://%s:8888/ask?url=%s", strings.TrimSpace(string(out)),
			url.QueryEscape("http://web:8888/")))
	}
}
