package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

const firewalledText = `networks = [network("default"), network("bare", encrypted = False),
    network("inner", internal = True)]
def server(name, at, **more):
    return service(name, stop_grace = "1s", drain = "0s", update = rollout(parallelism = 3, monitor = "0s"),
        health = health.http("/health", port = at, interval = "200ms"), **more)
stack("walled", services = [
    server("asker", 8888, image = %q, mode = "global", networks = networks,
           ports = [port(8888, publish = 9093, mode = "host")]),
    server("native", 8899, runtime = "process", command = [%q], ports = [8899],
           env = {"PORT": "8899", "TAG": "native"}),
])
`

// firewalled: n1 runs ufw, n2 firewalld, and n3 a hand-written ruleset, each with the commands of the manual. The first
// two keep their firewalls.
func (w *world) firewalled() {
	testneed.Programs(w, "ufw", "firewalld", "dbus-daemon")
	n1, n2, n3 := w.Hosts[0], w.Hosts[1], w.Hosts[2]
	w.shellOn(n1, w.manualCommands("ufw ")+"ufw --force enable")
	e2e.Must(w.T, n2.StartFirewalld(w.Context()))
	w.shellOn(n2, w.manualCommands("firewall-cmd "))
	e2e.Must(w.T, n2.RestartDocker(w.Context()))
	w.Whole()
	path := filepath.Join(w.Dir, "walled.star")
	text := fmt.Sprintf(firewalledText, e2e.Image, filepath.Join(w.Dir, "testserver"))
	e2e.Must(w.T, os.WriteFile(path, []byte(text), 0o644))
	w.Orch(n1, "run", path)
	w.passesFirewalls("at first")
	w.shellOn(n1, "ufw reload")
	w.shellOn(n2, "firewall-cmd --reload")
	w.passesFirewalls("after reloads")

	// Every port between hosts is open, and pings pass, but the traffic of tasks doesn't.
	rules := w.manualCommands("nft ")
	ports, _, _ := strings.Cut(rules, "\n")
	w.shellOn(n3, `nft 'table inet filter { chain input { type filter hook input priority 0; policy drop
		iifname lo accept; ct state established,related accept; ip protocol icmp accept; }
		chain forward { type filter hook forward priority 0; policy drop
		ct state established,related accept; ct status dnat accept; ip protocol icmp accept; }; }'
		`+ports)
	w.Doctor(n1).Finds("drops by default") // a recent restart of orch counts as the cause at first
	for command, wants := range map[string][]string{
		"network check": {
			"n1 n3 mesh ok", "n1 n2 overlay ok", "n1 n3 overlay WRONG on walled/default", "n2 dns ok", "n3 dns WRONG",
			"n3 firewall WRONG chain input of the nftables table inet filter drops by default",
		},
		"doctor": {"node n3: a network check failed (dns", "node n1: a network check failed (overlay to n3"},
	} {
		out, err := w.Command(n1, strings.Fields(command)...).Output()
		for _, want := range wants {
			if err == nil || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
				w.Fatalf("orch %s doesn't fail with %q: %v\n%s", command, want, err, out)
			}
		}
	}
	w.shellOn(n3, rules)
	w.passesFirewalls("with the manual's rules")
	w.shellOn(n3, "nft delete table inet filter")
	w.Remove("walled")
}

// passesFirewalls waits until each host's task reaches the other tasks and a process by name, and the checks agree.
func (w *world) passesFirewalls(when string) {
	w.Helper()
	for _, h := range w.Hosts {
		for _, name := range []string{"n1.asker:8888", "n2.asker:8888", "n3.asker:8888", "native:8899"} {
			w.Eventually(when+": "+h.Name+" reaches "+name, func() bool {
				_, ok := w.from(h, "ask", "url", "http://"+name+"/", "within", "2s")
				return ok
			})
		}
	}
	w.Eventually(when+": the network check passes", func() bool {
		out, err := w.Command(w.Hosts[0], "network", "check").Output()
		return err == nil && strings.Count(string(out), "(1370 bytes)") == 3*6
	})
	w.Doctor(w.Hosts[0]).Healed()
}

// manualCommands returns the block of docs/networks.md that starts with a text, for the addresses of these hosts.
func (w *world) manualCommands(start string) string {
	w.Helper()
	manual, err := os.ReadFile("../../../docs/networks.md")
	e2e.Must(w.T, err)
	_, rest, ok := strings.Cut(string(manual), "```sh\n"+start)
	if !ok {
		w.Fatalf("the manual has no commands that start with %q", start)
	}
	block, _, _ := strings.Cut(rest, "```")
	address := w.Hosts[0].Addr
	return start + strings.ReplaceAll(block, "10.0.0.0/24", address[:strings.LastIndex(address, ".")]+".0/24")
}

func (w *world) shellOn(h *testhosts.Host, script string) {
	w.Helper()
	if out, err := e2e.On(w.T, h, "sh", "-ec", script).CombinedOutput(); err != nil {
		w.Fatalf("%s on %s: %v\n%s", script, h.Name, err, out)
	}
}
