package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// swarmStack has a service on a fixed port of each host, and one with a volume, a secret and a config. That
// one avoids n3, which later leaves the cluster and couldn't with a volume.
const swarmStack = `version: "3.8"
services:
  web:
    image: %[1]s
    environment: {TAG: "{{.Service.Name}}"}
    ports: [{target: 8888, published: 9095, mode: host}]
    healthcheck: {test: [NONE]}
    deploy: {mode: global, endpoint_mode: dnsrr}
  db:
    image: %[1]s
    environment: [API_TOKEN=from-the-swarm]
    volumes: ["data:/data"]
    secrets: [password]
    configs: [{source: settings, target: /etc/settings}]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: ["node.hostname != n3"]}}
volumes: {data: {}}
secrets: {password: {file: ./password}}
configs: {settings: {file: ./settings}}
`

// takeover: the stack of a Docker Swarm on the same hosts is taken over by the steps that `orch import swarm` prints.
func (w *world) takeover() {
	docker := func(h *testhosts.Host, args ...string) string {
		w.Helper()
		args = append([]string{"-H", "unix://" + h.Docker}, args...)
		out, err := e2e.Command(w.T, "docker", args...).CombinedOutput()
		if err != nil {
			w.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}
	manager := w.Hosts[0]
	docker(manager, "swarm", "init", "--advertise-addr", manager.Addr)
	token := docker(manager, "swarm", "join-token", "-q", "worker")
	defer func() {
		for _, h := range slices.Backward(w.Hosts) { // workers leave at once only while their manager answers
			docker(h, "swarm", "leave", "--force")
			docker(h, "network", "rm", "docker_gwbridge") // Docker leaves it behind
		}
	}()
	for _, h := range w.Hosts[1:] {
		docker(h, "swarm", "join", "--token", token, "--advertise-addr", h.Addr, manager.Addr+":2377")
	}
	dir := filepath.Join(w.Dir, "swarm")
	e2e.Must(w.T, os.MkdirAll(dir, 0o755))
	for name, text := range map[string]string{
		"compose.yml": fmt.Sprintf(swarmStack, e2e.Image), "password": "s3cret", "settings": "greeting = $hello\n",
	} {
		e2e.Must(w.T, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	docker(manager, "stack", "deploy", "--resolve-image", "never", "-c", filepath.Join(dir, "compose.yml"), "shop")
	var home *testhosts.Host // of the volume
	w.Eventually("the Swarm runs the stack", func() bool {
		running := 0
		for _, h := range w.Hosts {
			names := docker(h, "ps", "--format", "{{.Names}}")
			running += strings.Count(names, "shop_web.")
			if strings.Contains(names, "shop_db.") {
				home = h
			}
		}
		return running == len(w.Hosts) && home != nil
	})
	kept := home.Path(docker(home, "volume", "inspect", "-f", "{{.Mountpoint}}", "shop_data") + "/kept")
	e2e.Must(w.T, os.WriteFile(kept, []byte("rows"), 0o644))
	l := w.load(9095, 2, false, w.Hosts...)
	w.more(l, 30)

	// shell runs a command line with the host's orch and Docker.
	shell := func(at *testhosts.Host, command string) string {
		w.Helper()
		cmd := e2e.On(w.T, at, "sh", "-c", "PATH="+w.Dir+":$PATH; "+command)
		cmd.Env = append(cmd.Env, "ORCH_HOME=/var/lib/orch", "ORCH_CONTEXT=local")
		out, err := cmd.CombinedOutput()
		if err != nil {
			w.Fatalf("%s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	steps := shell(manager, "orch import swarm shop -o "+dir)
	w.Log(steps)
	for line := range strings.Lines(steps) {
		command, ok := strings.CutPrefix(line, "       ")
		if !ok {
			continue
		}
		at := manager
		command, on, _ := strings.Cut(strings.TrimSpace(command), "  # on ")
		for _, h := range w.Hosts {
			if h.Name == on {
				at = h
			}
		}
		out := shell(at, command)
		if strings.Contains(command, "--check") && !strings.Contains(out, "shop/db") {
			w.Errorf("%s says\n%s", command, out)
		}
	}
	w.Eventually("orch's tasks answer", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.answers["web"] > 30
	})
	l.stop()
	w.Logf("%d requests, %d failed while nobody had the port", l.asked.Load(), l.failed.Load())
	if text, err := os.ReadFile(kept); err != nil || string(text) != "rows" {
		w.Errorf("the volume has %q, %v", text, err)
	}
	id := docker(home, "ps", "-q", "--filter", "volume=shop_data")
	if id == "" {
		w.Error("the service with the volume runs elsewhere")
	} else if env := docker(home, "inspect", "-f", "{{.Config.Env}}", id); !strings.Contains(env, "from-the-swarm") {
		w.Errorf("its environment is %s", env)
	}
	w.Remove("shop")
}
