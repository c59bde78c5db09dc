package hosts

import (
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers agent/runtime/docker engine/security/registry internal/registryhttp

// privateRegistry is Debian's docker-registry on the first host, with the user ann.
type privateRegistry struct {
	*world
	host   string
	config string // folder of the operator's Docker configuration, which no host uses
}

// newPrivateRegistry starts a registry, and makes it an insecure registry of all hosts.
func newPrivateRegistry(w *world, password string) privateRegistry {
	first := w.Hosts[0]
	r := privateRegistry{w, first.Addr + ":5000", w.Dir}
	r.setPassword(password)
	settings := filepath.Join(w.Dir, "registry.yml")
	e2e.Must(w.T, os.WriteFile(settings, fmt.Appendf(nil, `version: 0.1
storage: {filesystem: {rootdirectory: /tmp/registry}}
http: {addr: %q}
auth: {htpasswd: {realm: test, path: %s/htpasswd}}
`, r.host, w.Dir), 0o644))
	server := e2e.On(w.T, first, "docker-registry", "serve", settings)
	e2e.Must(w.T, server.Start())
	go func() { _ = server.Wait() }() // ends with the host
	w.allowPlainRegistry(r.host)
	return r
}

// allowPlainRegistry lets the Docker of all hosts use a registry without TLS.
func (w *world) allowPlainRegistry(address string) {
	for _, h := range w.Hosts {
		e2e.Must(w.T, os.MkdirAll(h.Path("/etc/docker"), 0o755))
		e2e.Must(w.T, os.WriteFile(h.Path("/etc/docker/daemon.json"),
			fmt.Appendf(nil, `{"insecure-registries": [%q]}`, address), 0o644))
		e2e.Must(w.T, h.RestartDocker(w.Context()))
	}
}

// setPassword changes the password in the registry, which rereads its file, and in the operator's configuration.
func (r privateRegistry) setPassword(password string) {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	e2e.Must(r.T, err)
	e2e.Must(r.T, os.WriteFile(filepath.Join(r.Dir, "htpasswd"), fmt.Appendf(nil, "ann:%s\n", hash), 0o644))
	e2e.Must(r.T, os.WriteFile(filepath.Join(r.config, "config.json"), fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`,
		r.host, base64.StdEncoding.EncodeToString([]byte("ann:"+password))), 0o600))
}

// publish pushes the test image under a name that no host has afterwards, and returns a playbook that runs it.
func (r privateRegistry) publish(repository string) (playbook string) {
	image := r.host + "/" + repository + ":1"
	docker := func(args ...string) error {
		global := []string{"--config", r.config, "-H", "unix://" + r.Hosts[0].Docker}
		return e2e.Command(r.T, "docker", append(global, args...)...).Run()
	}
	e2e.Must(r.T, docker("tag", e2e.Image, image))
	r.Eventually("the registry accepts the image", func() bool { return docker("push", image) == nil })
	e2e.Must(r.T, docker("rmi", image))
	playbook = filepath.Join(r.Dir, repository+".star")
	e2e.Must(r.T, os.WriteFile(playbook, fmt.Appendf(nil, `stack(%q, services = [service("web", image = %q,
    mode = "global", stop_grace = "1s", drain = "0s", update = rollout(monitor = "0s"))])
`, repository, image), 0o644))
	return playbook
}

// TestRegistryLogin: nodes that never ran `docker login` pull from a registry with a password.
func TestRegistryLogin(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "docker-registry")
	w := newHosts(t, testhosts.Options{Docker: true})
	r, first := newPrivateRegistry(w, "first-password"), w.Hosts[0]
	w.Form()
	shop, command := r.publish("shop"), "`orch registry login "+r.host+"`"
	out, err := w.Command(first, "run", shop, "--timeout", "15s").CombinedOutput()
	if err == nil {
		t.Fatalf("a deploy without a login succeeded:\n%s", out)
	}
	e2e.Says(t, string(out), command)
	w.Eventually("a refused pull names the command", func() bool {
		tasks := w.Orch(first, "ps", "-a", "-o", "json")
		return strings.Contains(tasks, "cannot pull image") && strings.Contains(tasks, command)
	})
	w.Remove("shop")

	login := w.Command(w.Hosts[1], "registry", "login", "http://"+r.host+"/v2/", "-u", "ann", "--password-stdin")
	login.Stdin = strings.NewReader("first-password\n")
	e2e.Must(t, login.Run())
	w.Eventually("the stack is removed", func() bool { return !strings.Contains(w.Orch(first, "stack", "ls"), "shop") })
	w.Orch(first, "run", shop)
	before := w.Containers("shop", w.Hosts...)
	if len(before) != len(w.Hosts) {
		t.Fatalf("containers: %v", before)
	}

	r.setPassword("second-password")
	blog := r.publish("blog")
	out, _ = w.Command(first, "plan", blog).CombinedOutput()
	e2e.Says(t, string(out), "refused the cluster's login", command)
	login = w.Command(first, "registry", "login", r.host, "--from-docker")
	login.Env = append(login.Env, "DOCKER_CONFIG="+r.config)
	e2e.Must(t, login.Run())
	w.Orch(first, "run", blog)
	w.Orch(first, "run", shop)
	if now := w.Containers("shop", w.Hosts...); !maps.Equal(now, before) {
		t.Errorf("a new password replaced containers: they were %v, and are %v", before, now)
	}

	shown := w.Orch(first, "registry", "ls") + w.Orch(first, "registry", "ls", "-o", "json") + w.Orch(first, "audit") +
		w.Orch(first, "events") + w.Orch(first, "service", "inspect", "blog/web")
	e2e.Says(t, shown, "registry "+r.host, r.host+"/blog:1@sha256:")
	for _, h := range w.Hosts {
		shown += e2e.Read(t, h.Path("/var/lib/orch/engine.log"))
	}
	if strings.Contains(shown, "-password") {
		t.Errorf("a password is shown:\n%s", shown)
	}
	w.Orch(first, "registry", "logout", r.host)
}
