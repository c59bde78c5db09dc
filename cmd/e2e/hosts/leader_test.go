package hosts

import (
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers agent/dataplane engine/dispatch

// Three hosts with their own Docker form a cluster. Each of them answers from the tasks of all, also after the leader
// was killed.
func TestOnThreeHosts(t *testing.T) {
	t.Parallel()
	w := e2e.NewWorld(t)
	w.Deploy("shop", `replicas = 3, reschedule_after = "1h", ports = [port(8888, publish = 9090, protocol = "http")]`)
	containers := w.Containers("shop", w.Hosts...)
	reachesAll := func(address string) {
		t.Helper()
		seen := map[string]bool{}
		w.Eventually(address+" answers from the tasks of all hosts", func() bool {
			a, err := e2e.Impatient.Get(fmt.Sprintf("http://%s:9090/", address))
			if err != nil {
				return false
			}
			defer a.Body.Close()
			body, _ := io.ReadAll(a.Body) // a body that is cut short names no container
			for id, host := range containers {
				if strings.HasPrefix(string(body), id[:12]) {
					seen[host] = true
				}
			}
			return len(seen) == len(w.Hosts)
		})
	}
	for _, h := range w.Hosts {
		reachesAll(h.Addr)
	}

	lead, rest := w.Leader()
	w.Kill(lead)
	w.Eventually("a write is accepted", func() bool {
		_, err := w.Write(rest[0])
		return err == nil
	})
	w.Doctor(rest[0]).Finds("node " + lead.Name + ": it has been down")
	w.Start(lead)
	w.Whole()
	reachesAll(lead.Addr)
	w.Doctor(lead).Healed()
	if now := w.Containers("shop", w.Hosts...); !maps.Equal(now, containers) {
		t.Errorf("containers were %v, and are %v", containers, now)
	}
}
