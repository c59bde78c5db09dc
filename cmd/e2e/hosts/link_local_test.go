package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/cmd/e2e"
)

// linkLocal only reads the rules of a host. It must never send anything to a link-local address.
func (w *world) linkLocal() {
	h := w.Hosts[0]
	team, path := filepath.Join(w.Dir, "team.json"), filepath.Join(w.Dir, "team.star")
	w.Orch(h, "operator", "add", "team", "--role", "deploy", "--stack", "team", "--out", team)
	e2e.Must(w.T, os.WriteFile(path, fmt.Appendf(nil, `
stack("team", services = [service("web", image = %q, mode = "global", update = rollout(monitor = "0s"))])
`, e2e.Image), 0o644))
	w.Orch(h, "deploy", "--context", team, path)
	isBlocked := func() bool {
		rules, err := e2e.On(w.T, h, "nft", "list", "ruleset").Output()
		e2e.Must(w.T, err)
		return strings.Contains(string(rules), "ip daddr 169.254.0.0/16 iifname @blocked_bridges drop")
	}
	w.Eventually("link-local addresses are blocked", isBlocked)
	w.Orch(h, "operator", "allow", "team", "link-local")
	w.Eventually("the grant ends that", func() bool { return !isBlocked() })
	w.Remove("team")
	w.Orch(h, "operator", "rm", "team")
}
