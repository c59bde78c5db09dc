package hosts

import (
	"strings"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// guest: a foreign container on a stack's network keeps the network when the stack is removed: `stack rm` names the
// container, and the next release uses the network again.
func (w *world) guest() {
	docker := func(h *testhosts.Host, args ...string) string {
		w.Helper()
		args = append([]string{"-H", "unix://" + h.Docker}, args...)
		out, err := e2e.Command(w.T, "docker", args...).CombinedOutput()
		if err != nil {
			w.Fatalf("docker %v: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	subnet := func(h *testhosts.Host) string {
		return docker(h, "network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", "orch_netrm_default")
	}
	const three = `mode = "global"`
	w.Deploy("netrm", three)
	at := w.Hosts[1]
	before := subnet(at)
	docker(at, "run", "-d", "--name", "admin", "--network", "orch_netrm_default", e2e.Image)
	w.Eventually("the guest is known", func() bool {
		out, _ := w.Command(at, "node", "inspect", at.Name, "-o", "json").Output()
		return strings.Contains(string(out), `"admin"`)
	})
	for range 2 {
		want := "Network netrm/default stays on node " + at.Name + " while container admin is on it"
		if out := w.Orch(w.Hosts[0], "stack", "rm", "netrm"); !strings.Contains(out, want) {
			w.Errorf("stack rm says %q", out)
		}
		w.Deploy("netrm", three)
		if now := subnet(at); now != before {
			w.Errorf("the network was %s, and is %s", before, now)
		}
	}
	docker(at, "rm", "-f", "admin")
	w.Remove("netrm")
}
