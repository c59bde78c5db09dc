package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// hardened: newer Dockers (28 and later) drop packets to a container's address that come by anything but its own
// bridge, before all other rules. Networks across hosts don't use that path.
func (w *world) hardened() {
	w.Helper()
	nft := func(h *testhosts.Host, script string) string {
		w.Helper()
		cmd := e2e.On(w.T, h, "nft", "-f", "-")
		cmd.Stdin = strings.NewReader(script)
		out, err := cmd.CombinedOutput()
		if err != nil {
			w.Fatalf("nft on %s: %v: %s", h.Name, err, out)
		}
		return string(out)
	}
	addresses := map[string][]string{}
	for _, h := range w.Hosts {
		ids, err := e2e.On(w.T, h, "docker", "ps", "-q", "--filter", "label=orch.stack=wide").Output()
		e2e.Must(w.T, err)
		format := `{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.NetworkID}}{{"\n"}}{{end}}`
		out, err := e2e.On(w.T, h, "docker",
			append([]string{"inspect", "-f", format}, strings.Fields(string(ids))...)...).Output()
		e2e.Must(w.T, err)
		rules := ""
		for line := range strings.Lines(string(out)) {
			f := strings.Fields(line)
			if len(f) != 2 {
				continue
			}
			bridge, err := e2e.On(w.T, h, "docker", "network", "inspect", "-f",
				`{{index .Options "com.docker.network.bridge.name"}}`, f[1]).Output()
			e2e.Must(w.T, err)
			rules += fmt.Sprintf("ip daddr %s iifname != %q add @dropped "+
				"{ ip saddr . ip daddr . ip protocol . th sport . th dport } drop\n",
				f[0], strings.TrimSpace(string(bridge)))
			addresses[h.Name] = append(addresses[h.Name], f[0])
		}
		nft(h, "table ip hardened {\n"+
			"set dropped { type ipv4_addr . ipv4_addr . inet_proto . inet_service . inet_service; "+
			"flags dynamic; size 1000; }\n"+
			"chain raw { type filter hook prerouting priority raw;\n"+rules+"}\n}\n")
	}
	dropped := func(h *testhosts.Host) string {
		_, elements, _ := strings.Cut(nft(h, "list set ip hardened dropped"), "elements =")
		return strings.TrimSpace(strings.Trim(strings.TrimSpace(elements), "{}\n\t "))
	}
	w.reachAll("behind the drops of newer Dockers")
	for _, h := range w.Hosts {
		if seen := dropped(h); seen != "" || len(addresses[h.Name]) == 0 {
			out, _ := e2e.On(w.T, h, "docker", "ps").Output()
			w.Errorf("%s, with %v, dropped what came (from, to, protocol, ports): %s\n%s", h.Name, addresses[h.Name],
				seen, out)
		}
	}
	// The rules work: they drop a packet that is routed to a container.
	one, other := w.Hosts[0], w.Hosts[1]
	to := addresses[other.Name][0]
	e2e.Must(w.T, e2e.On(w.T, one, "ip", "route", "add", to+"/32", "via", other.Addr).Run())
	_ = e2e.On(w.T, one, "curl", "-s", "-m", "1", "http://"+to+":8888/").Run() // it must fail
	e2e.Must(w.T, e2e.On(w.T, one, "ip", "route", "del", to+"/32").Run())
	if seen := dropped(other); !strings.Contains(seen, one.Addr) {
		w.Errorf("what was routed to %s was not dropped, but %q", to, seen)
	}
	for _, h := range w.Hosts {
		nft(h, "delete table ip hardened")
	}
}

// rekeyed: a node's old key in the mesh is rotated, and no packet is lost.
func (w *world) rekeyed() {
	w.Helper()
	h := w.Hosts[1]
	file := h.Path("/var/lib/orch/mesh.key")
	before, err := os.ReadFile(file)
	e2e.Must(w.T, err)
	old := time.Now().AddDate(0, -2, 0)
	e2e.Must(w.T, os.Chtimes(file, old, old))
	w.Eventually("it has another key", func() bool {
		for _, h := range w.Hosts {
			// Usually, this takes milliseconds. WireGuard repeats a lost handshake after 5 s.
			if text, ok := w.from(h, "ask", "url", "http://web:8888/", "within", "30s"); !ok {
				w.Errorf("while a key is replaced %s gets no answer: %s", h.Name, text)
			}
		}
		now, err := os.ReadFile(file)
		return err == nil && string(now) != string(before)
	})
	w.reachAll("after a key was replaced")
	if out := w.Orch(w.Hosts[0], "network", "check"); strings.Contains(out, "WRONG") {
		w.Errorf("orch network check after a key was replaced:\n%s", out)
	}
}

// mended: orch restores network devices that something else has broken.
func (w *world) mended() {
	w.Helper()
	h := w.Hosts[1]
	links := func() string {
		out, err := e2e.On(w.T, h, "ip", "-br", "link").Output()
		e2e.Must(w.T, err)
		return string(out)
	}
	for _, l := range strings.Fields(links()) {
		if name, _, _ := strings.Cut(l, "@"); strings.HasPrefix(name, "orv") || strings.HasPrefix(name, "orchw") {
			e2e.Must(w.T, e2e.On(w.T, h, "ip", "link", "del", name).Run())
		}
	}
	w.reachAll("after its devices were deleted")
	e2e.Must(w.T, h.RestartDocker(w.Context()))
	w.Eventually("all run again", func() bool { return w.running("wide/asker") == 3 && w.running("wide/web") == 3 })
	w.reachAll("after Docker was restarted")
	e2e.Must(w.T, h.Cut())
	w.Eventually("its tasks are given up", func() bool { return w.running("wide/asker") == 2 })
	w.Doctor(w.But(h)[0]).Finds("node " + h.Name + ": it has been down")
	e2e.Must(w.T, h.Heal())
	w.Eventually("they are back", func() bool { return w.running("wide/asker") == 3 && w.running("wide/web") == 3 })
	w.reachAll("after it was cut off")
	w.Doctor(h).Healed()
}

// running returns how many tasks of a service are ready.
func (w *world) running(service string) (n int) {
	var tasks []e2e.Task
	stack, _, _ := strings.Cut(service, "/")
	if !w.Ask(w.Hosts[0], &tasks, "ps", stack) {
		return -1
	}
	for _, t := range tasks {
		if strings.HasPrefix(t.ID, service+".") && t.Status.Ready {
			n++
		}
	}
	return n
}

// networkOf returns the network configuration of a host: links, addresses, routes, rules, and Docker's networks.
// Volumes are kept, as they hold the operator's data.
func (w *world) networkOf(h *testhosts.Host) string {
	w.Helper()
	var all []string
	for _, c := range [][]string{
		{"ip", "-br", "addr"}, {"ip", "route"}, {"ip", "rule"}, {"bridge", "fdb"}, {"nft", "list", "tables"},
		{"iptables", "-S"}, {"iptables", "-t", "nat", "-S"},
		{"docker", "network", "ls", "--format", "{{.Name}} {{.Driver}}"},
	} {
		out, err := e2e.On(w.T, h, c[0], c[1:]...).Output()
		if err != nil {
			w.Fatalf("%v on %s: %v", c, h.Name, err)
		}
		for line := range strings.Lines(string(out)) {
			// The numbers of links, and whether a link without anything on it is up, aren't orch's.
			fields := strings.Fields(line)
			if c[1] == "-br" && len(fields) > 1 {
				fields[0], _, _ = strings.Cut(fields[0], "@")
				fields = slices.Delete(fields, 1, 2)
			}
			if strings.Contains(line, "33:33:") || strings.Contains(line, "01:00:5e") {
				continue // multicast, which the kernel adds by itself
			}
			if strings.HasSuffix(strings.TrimSpace(line), " raw") {
				continue // an empty table, which Docker 29 leaves when a network is removed
			}
			fields = slices.DeleteFunc(fields,
				func(f string) bool { return f == "linkdown" || strings.HasPrefix(f, "fe80:") })
			all = append(all, c[0]+": "+strings.Join(fields, " "))
		}
	}
	slices.Sort(all)
	// Docker, when it is restarted, sometimes has a rule of its own twice.
	return strings.Join(slices.Compact(all), "\n")
}

// left: a host that has had tasks on networks across hosts leaves the cluster, and its network is as before.
func (w *world) left() {
	h := w.Hosts[2]
	path := filepath.Join(w.Dir, "leaving.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`
web = service("web", image = %q, mode = "global", update = rollout(monitor = "0s"),
    ports = [port(8888, publish = 9090, keep_client_address = True)])
stack("leaving", services = [web])
`, e2e.Image)), 0o644))
	w.Orch(w.Hosts[0], "run", path)
	if during := w.networkOf(h); !strings.Contains(during, "orv") || !strings.Contains(during, "orchw") {
		w.Errorf("there are no networks across hosts on %s:\n%s", h.Name, during)
	}
	w.Orch(h, "cluster", "leave")
	last := ""
	w.Eventually("its network is as it was found", func() bool {
		now := w.networkOf(h)
		if now != last && now != w.found[h.Name] {
			last = now
			w.Log(cmp.Diff(strings.Split(w.found[h.Name], "\n"), strings.Split(now, "\n")))
		}
		return now == w.found[h.Name]
	})
	if left, err := h.Processes("orch", "orch-mesh", "orch-proxy", "orch-shim"); err != nil || len(left) > 0 {
		w.Errorf("processes %v are left, %v", left, err)
	}
}
