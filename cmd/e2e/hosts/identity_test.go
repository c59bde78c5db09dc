package hosts

import (
	"net/http"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers engine/membership cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

// The cluster has one engine, n1. Its address and n2's are guessed; n3's is chosen.
func TestAddressesAndIdentitiesChange(t *testing.T) {
	t.Parallel()
	w := newHosts(t, testhosts.Options{Docker: true})
	n1, n2, n3 := w.Hosts[0], w.Hosts[1], w.Hosts[2]
	w.Orch(n1, "cluster", "init")
	token := strings.TrimSpace(w.Orch(n1, "cluster", "token", "-q", "worker"))
	w.Orch(n2, "join", "--token", token, n1.Addr)
	w.Orch(n3, "join", "--token", token, "--advertise", n3.Addr, n1.Addr)
	w.Deploy("pair", `ports = [port(8888, publish = 8081)], constraints = ["node.hostname == n2"]`)
	w.servesEverywhere()
	w.parts(
		part{"guessed", func(w *world) {
			w.renumber(n2)
			w.servesEverywhere()
		}},
		part{"the engine's, and a chosen one", func(w *world) {
			old := n3.Addr
			w.renumber(n3)
			w.renumber(n1) // it tells n2, but can't reach n3
			w.Eventually("n3 finds n1", func() bool {
				return w.Command(n3, "cluster", "reconnect", n1.Addr).Run() == nil
			})
			w.Doctor(n1).Finds("no longer has the address "+old, "orch cluster advertise")
			w.Orch(n3, "cluster", "advertise", n3.Addr)
			w.servesEverywhere()
		}},
		part{"removed while orch is stopped", func(w *world) {
			w.Kill(n3)
			w.Orch(n1, "node", "rm", "--force", "n3")
			w.Orch(n3, "cluster", "leave", "--force")
			if left, err := n3.Processes("orch-proxy", "orch-mesh"); err != nil || len(left) > 0 {
				w.Errorf("processes are left: %v, %v", left, err)
			}
			w.Orch(n3, "join", "--token", token, n1.Addr)
			w.servesEverywhere()
		}},
	)
}

// renumber gives a host another address, as a DHCP server may.
func (w *world) renumber(h *testhosts.Host) {
	w.Helper()
	last := strings.LastIndex(h.Addr, ".") + 1
	address := h.Addr[:last] + "1" + h.Addr[last:]
	script := `ip addr del "$1/24" dev eth0 && ip addr add "$2/24" dev eth0`
	if out, err := e2e.On(w.T, h, "sh", "-c", script, "sh", h.Addr, address).CombinedOutput(); err != nil {
		w.Fatalf("%v: %s", err, out)
	}
	h.Addr = address
}

// servesEverywhere waits until each node is up at its host's address and serves port 8081, and the doctor agrees.
func (w *world) servesEverywhere() {
	w.Helper()
	for _, h := range w.Hosts {
		w.Eventually(h.Name+" serves at "+h.Addr, func() bool {
			var nodes []struct {
				Status string
				Facts  struct{ Address string }
			}
			if !w.Ask(w.Hosts[0], &nodes, "node", "ls") {
				return false
			}
			isUp := false
			for _, n := range nodes {
				isUp = isUp || n.Status == "up" && n.Facts.Address == h.Addr
			}
			r, err := e2e.Impatient.Get("http://" + h.Addr + ":8081/health")
			if err != nil {
				return false
			}
			defer r.Body.Close()
			return isUp && r.StatusCode == http.StatusOK
		})
	}
	w.Doctor(w.Hosts[0]).Healed()
}
