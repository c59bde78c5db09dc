package hosts

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// from sends a request to the task of service "asker" on a host, by the port that it has there, and returns the
// response.
func (w *world) from(h *testhosts.Host, path string, query ...string) (text string, ok bool) {
	v := url.Values{}
	for i := 0; i < len(query); i += 2 {
		v.Set(query[i], query[i+1])
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	a, err := client.Get(fmt.Sprintf("http://%s:9093/%s?%s", h.Addr, path, v.Encode()))
	if err != nil {
		return err.Error(), false
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	return strings.TrimSpace(string(b)), err == nil && a.StatusCode == http.StatusOK
}

const wideText = `back = network("back", shared = True)
bare = network("bare", encrypted = False)
front = network("front", internal = True)
def server(name, **more):
    return service(name, stop_grace = "1s", update = rollout(parallelism = 3, monitor = "100ms"),
        health = health.http("/health", port = more.pop("at", 8888), interval = "100ms"), **more)
web = server("web", image = %[1]q, replicas = 3, networks = [back], ports = [8888], env = {"TAG": "web"})
stack("wide", services = [
    web,
    server("asker", image = %[1]q, mode = "global", networks = [front, back, bare],
           ports = [port(8888, publish = 9093, mode = "host")]),
    server("open", image = %[1]q, replicas = 3, networks = [bare]),
    server("other", image = %[1]q, replicas = 1, networks = [front], ports = [port(8888, publish = 9094)]),
    server("native", at = 8899, runtime = "process", command = [%[2]q], replicas = 1,
           ports = [port(8899, publish = 9095)], env = {"PORT": "8899", "TAG": "native", "WEB": web.url(8888)}),
])
`

// overlay: tasks on different hosts reach each other by name on an encrypted network of their stack, and nobody else
// does. Processes and containers reach each other, too.
func (w *world) overlay() {
	path := filepath.Join(w.Dir, "wide.star")
	server := filepath.Join(w.Dir, "testserver")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(wideText, e2e.Image, server)), 0o644))
	w.Orch(w.Hosts[0], "run", path)
	w.reachAll("at first")
	for _, h := range w.Hosts {
		if text, _ := w.from(h, "lookup", "name", "tasks.web"); len(strings.Fields(text)) != 3 {
			w.Errorf("%s: tasks.web are %q", h.Name, text)
		}
		for _, name := range []string{"web.wide", "1.web", "2.web.wide"} {
			if text, ok := w.from(h, "lookup", "name", name); !ok || len(strings.Fields(text)) != 1 {
				w.Errorf("%s: %s is %q", h.Name, name, text)
			}
		}
		for _, url := range []string{"http://native:8899/", "http://native.wide:8899/"} {
			if text, ok := w.from(h, "ask", "url", url); !ok || !strings.HasSuffix(text, "native") {
				w.Errorf("%s: %s answers %q", h.Name, url, text)
			}
		}
	}
	w.checked()
	w.secluded()
	w.internal()
	w.native()
	w.secret()
	w.hardened()
	w.rekeyed()
	w.mended()
	w.visited()
	w.Remove("wide")
}

// visited: tasks of another stack, on all hosts, join a shared network and reach a service there by its name.
func (w *world) visited() {
	w.Helper()
	path := filepath.Join(w.Dir, "guest.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`web = external("wide/web")
stack("guest", services = [service("visitor", image = %q, mode = "global", stop_grace = "1s",
    networks = [network("wide/back", external = True)], ports = [port(8888, publish = 9097)],
    env = {"WEB": web.url(8888)}, depends_on = [ready(web)],
    health = health.http("/health", port = 8888, interval = "100ms"), update = rollout(monitor = "0s"))])
`, e2e.Image)), 0o644))
	w.Orch(w.Hosts[1], "run", path)
	for range 2 * len(w.Hosts) { // the tasks take turns
		if text, ok := w.askOf(9097, "ask", "url", "http://web.wide:8888/"); !ok || !strings.HasSuffix(text, "web") {
			w.Errorf("a task of another stack got %q", text)
		}
	}
	if text, ok := w.askOf(9097, "ask", "url", "http://web:8888/"); ok {
		w.Errorf("a bare name leads into another stack: %q", text)
	}
	if out, err := w.Command(w.Hosts[0], "stack", "rm", "wide").CombinedOutput(); err == nil ||
		!strings.Contains(string(out), "guest") {
		w.Errorf("a stack whose network another one uses was removed: %s", out)
	}
	w.Remove("guest")
}

// checked: `orch network check` finds packets that don't arrive.
func (w *world) checked() {
	w.Helper()
	if out := w.Orch(w.Hosts[1], "network", "check"); strings.Contains(out, "WRONG") ||
		strings.Count(out, " mesh ") != 6 || strings.Count(out, " packets ") != 6 ||
		strings.Count(out, " relay ") != 6 || strings.Count(out, " overlay ") != 6 || strings.Count(out, " dns ") != 3 {
		w.Errorf("orch network check:\n%s", out)
	}
	block := func(do string) {
		e2e.Must(w.T, e2e.On(w.T, w.Hosts[2],
			"iptables", do, "INPUT", "-p", "udp", "--dport", "4749", "-j", "DROP").Run())
	}
	block("-I")
	out, err := w.Command(w.Hosts[0], "network", "check", "--from", "n1").Output()
	block("-D")
	if err == nil || !strings.Contains(strings.Join(strings.Fields(string(out)), " "),
		"n1 n3 mesh WRONG no answer through the mesh from") ||
		!strings.Contains(string(out), "allow UDP to "+w.Hosts[2].Addr+":4749 in the firewalls between them") {
		w.Errorf("with the mesh's port blocked: %v\n%s", err, out)
	}
	if out := w.Orch(w.Hosts[0], "network", "inspect", "wide/back"); strings.Count(out, "ready") != 6 ||
		strings.Count(out, "virtual") != 3 {
		w.Errorf("orch network inspect:\n%s", out)
	}
}

// reachAll waits until each host's task reaches all three of web by its name.
func (w *world) reachAll(when string) {
	w.Helper()
	for _, h := range w.Hosts {
		seen, last := map[string]bool{}, ""
		w.Eventually(when+": "+h.Name+" reaches all of web", func() bool {
			text, ok := w.from(h, "ask", "url", "http://web:8888/")
			if !ok && text != last {
				last = text
				w.Logf("%s: %s: %s", when, h.Name, text)
			}
			if ok {
				seen[strings.Fields(text)[0]] = true
			}
			return len(seen) == 3
		})
	}
}

// askOf sends a request to a published port, whose task makes a request of its own.
func (w *world) askOf(port int, path, key, value string) (text string, ok bool) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 15 * time.Second}
	a, err := client.Get(fmt.Sprintf("http://%s:%d/%s?within=2s&%s=%s", w.Hosts[0].Addr, port, path, key,
		url.QueryEscape(value)))
	if err != nil {
		return err.Error(), false
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	return strings.TrimSpace(string(b)), err == nil && a.StatusCode == http.StatusOK
}

// secluded: a task that isn't on a network can neither resolve its names nor reach its addresses, and a task on an
// internal network alone reaches nothing else.
func (w *world) secluded() {
	w.Helper()
	if text, ok := w.askOf(9094, "lookup", "name", "asker"); !ok {
		w.Errorf("other doesn't know asker, which is on its network: %s", text)
	}
	if text, ok := w.askOf(9094, "lookup", "name", "web"); ok {
		w.Errorf("other knows web, which is on no network of its: %s", text)
	}
	tasks, _ := w.from(w.Hosts[0], "lookup", "name", "tasks.web")
	for _, address := range strings.Fields(tasks) {
		if text, ok := w.askOf(9094, "ask", "url", "http://"+address+":8888/"); ok {
			w.Errorf("other reaches %s: %s", address, text)
		}
	}
	if text, ok := w.askOf(9094, "ask", "url", fmt.Sprintf("http://%s:9090/", w.Hosts[0].Addr)); ok {
		w.Errorf("other gets out of its internal network: %s", text)
	}
}

// internal: a task on an internal network alone reaches nothing of its host except DNS, and no other task there, even
// after it has added a route for itself.
func (w *world) internal() {
	w.Helper()
	i := slices.IndexFunc(w.Hosts, func(h *testhosts.Host) bool { return len(w.Containers("wide-other", h)) > 0 })
	h := w.Hosts[i]
	on := func(args ...string) string {
		w.Helper()
		out, err := e2e.On(w.T, h, args[0], args[1:]...).CombinedOutput()
		if err != nil {
			w.Fatalf("%s: %v: %s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}
	id := on("docker", "ps", "-q", "--filter", "name=orch-wide-other")
	pid := on("docker", "inspect", "-f", "{{.State.Pid}}", id)
	gateway := strings.Fields(on("grep", "nameserver", "/proc/"+pid+"/root/etc/resolv.conf"))[1]
	on("nsenter", "-t", pid, "-n", "ip", "route", "replace", "default", "via", gateway)
	back := strings.Fields(on("docker", "ps", "-q", "--filter", "name=orch-wide-web"))
	targets := []string{gateway + ":9093", gateway + ":9095", h.Addr + ":9093", h.Addr + ":9095"}
	for _, id := range back {
		address := on("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id)
		targets = append(targets, address+":8888")
	}
	for _, target := range targets {
		on("curl", "-s", "-f", "-m", "10", "http://"+target+"/") // it is there
		if text, ok := w.askOf(9094, "ask", "url", "http://"+target+"/"); ok {
			w.Errorf("a task on an internal network reaches %s: %s", target, text)
		}
	}
	if text, ok := w.askOf(9094, "lookup", "name", "asker"); !ok {
		w.Errorf("it doesn't know the names of its network: %s", text)
	}
}

// native: a process gets addresses at which it reaches containers, also on other hosts.
func (w *world) native() {
	w.Helper()
	text, ok := w.askOf(9095, "env", "name", "WEB")
	if !ok || !strings.HasPrefix(text, "http://127.0.0.1:") {
		w.Errorf("web is at %q", text)
		return
	}
	seen := map[string]bool{}
	w.Eventually("the process reaches all of web", func() bool {
		answer, ok := w.askOf(9095, "ask", "url", text)
		if ok {
			seen[strings.Fields(answer)[0]] = true
		}
		return len(seen) == 3
	})
}

// secret: traffic between tasks can't be read between hosts, unless the network is unencrypted.
func (w *world) secret() {
	w.Helper()
	if all, plain := w.overheard("tasks.web"); all < 50 || plain > 0 {
		w.Errorf("of %d frames between hosts %d were plain", all, plain)
	}
	if all, plain := w.overheard("tasks.open"); all < 50 || plain < 20 {
		w.Errorf("of %d frames between hosts only %d were plain: the capture sees nothing", all, plain)
	}
}

// overheard sends much data in large packets from the first host to the tasks of that name on all hosts. It counts the
// frames that leave the host, of up to 64 KiB each, and those that are readable.
func (w *world) overheard(name string) (all, plain int) {
	w.Helper()
	cmd := e2e.On(w.T, w.Hosts[0], filepath.Join(w.Dir, "testserver"), "capture", "eth0", "plain as day")
	in, err := cmd.StdinPipe()
	e2e.Must(w.T, err)
	out, err := cmd.StdoutPipe()
	e2e.Must(w.T, err)
	e2e.Must(w.T, cmd.Start())
	lines := bufio.NewScanner(out)
	lines.Scan() // it is ready
	tasks, _ := w.from(w.Hosts[0], "lookup", "name", name)
	for _, address := range strings.Fields(tasks) {
		if text, ok := w.from(w.Hosts[0], "ask", "url", "http://"+address+":8888/take", "send", "2000000"); !ok ||
			!strings.HasPrefix(text, "20000") {
			w.Errorf("%s took %q of 2000000 bytes", address, text)
		}
	}
	in.Close()
	lines.Scan()
	_, err = fmt.Sscan(lines.Text(), &all, &plain)
	e2e.Must(w.T, err)
	e2e.Must(w.T, cmd.Wait())
	return all, plain
}
