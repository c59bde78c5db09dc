package docker

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/internal/testneed"

	"github.com/rogpeppe/go-internal/txtar"
)

// TestComposeOnDocker deploys a Compose file with real containers: services find each other by name and wait for each
// other, and they get the secret of .env and the file beside the Compose file.
func TestComposeOnDocker(t *testing.T) {
	c := e2e.NewLocal(t)
	image := suiteImage(c)
	c.Write("title.txt", "a shop")
	c.Write(".env", "QUEUE_PASSWORD=hunter2\n")
	path := c.Write("docker-compose.yml", `
name: composed
x-prog: &prog
  image: `+image+`
  pull_policy: never
  entrypoint: /prog
  deploy: {update_config: {monitor: 0s}}
services:
  web:
    <<: *prog
    command: [dial=queue:6379, env=QUEUE_PASSWORD, cat=/title.txt, wait]
    environment: [QUEUE_PASSWORD]
    volumes: ["./title.txt:/title.txt:ro"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    <<: *prog
    command: [dial=queue:6379, out=migrated]
    depends_on: {queue: {condition: service_healthy}}
  queue:
    <<: *prog
    command: [listen=:6379, wait]
    healthcheck: {test: [CMD, /prog, "dial=127.0.0.1:6379"]}
`)
	if out := c.Orch("run", "-d", path); !strings.Contains(out, "migrate: completed 1/1") {
		t.Errorf("the job has not run:\n%s", out)
	}
	c.Eventually("the output of web", func() bool {
		logs := c.Orch("logs", "composed/web")
		return strings.Contains(logs, "hunter2") && strings.Contains(logs, "a shop")
	})
	if out := c.Orch("run", path); !strings.Contains(out, "unchanged") {
		t.Errorf("a second run changes the stack:\n%s", out)
	}
	c.Write(".env", "QUEUE_PASSWORD=changed3\n")
	plan := filepath.Join(t.TempDir(), "plan")
	_ = c.Command("plan", path, "--out", plan).Run() // exits with 3, and `orch run` fails without the file
	c.Orch("run", "--plan", plan)
	c.Eventually("web has the new password", func() bool {
		return strings.Contains(c.Orch("logs", "composed/web"), "changed3")
	})
	c.Orch("secret", "inspect", "composed/QUEUE_PASSWORD") // it belongs to the stack
	if strings.Contains(e2e.Read(t, plan)+c.Orch("stack", "playbook", "composed"), "changed3") {
		t.Error("the plan or the playbook has the password")
	}
}

// TestComposeProjects deploys the projects of testdata/compose with real programs. A project's file "logs" has what its
// services must print, after the one in "request" has gone through its route.
func TestComposeProjects(t *testing.T) {
	testneed.Programs(t, "docker", "busybox", "redis-server", "pg_ctlcluster")
	c := e2e.NewLocal(t)
	image := strings.TrimSuffix(suiteImage(c), "1") + "box"
	if out, err := e2e.Command(t, "sh", "testdata/compose/image.sh", image).CombinedOutput(); err != nil {
		t.Fatalf("cannot make the image: %v\n%s", err, out)
	}
	t.Cleanup(func() { e2e.Must(t, e2e.Logged(t, exec.Command("docker", "image", "rm", "-f", image)).Run()) })
	c.Start()
	port := fmt.Sprint(e2e.FreePort(t))
	c.Orch("route", "settings", "--http-port", port, "--https-port", fmt.Sprint(e2e.FreePort(t)))
	projects, err := filepath.Glob("testdata/compose/*.txtar")
	e2e.Must(t, err)
	for _, path := range projects {
		name := strings.TrimSuffix(filepath.Base(path), ".txtar")
		t.Run(name, func(t *testing.T) {
			c, dir := &e2e.Local{T: t, Home: c.Home, Docker: true}, t.TempDir()
			project, err := txtar.ParseFile(path)
			e2e.Must(t, err)
			e2e.Must(t, txtar.Write(project, dir))
			defer c.Orch("stack", "rm", name)
			run := []string{"run", filepath.Join(dir, "compose.yml"), "--set", "IMAGE=" + image, "--timeout", "5m"}
			c.Orch(run...)
			if address, err := os.ReadFile(filepath.Join(dir, "request")); err == nil {
				host, path, _ := strings.Cut(strings.TrimSpace(string(address)), "/")
				r, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:"+port+"/"+path, nil)
				e2e.Must(t, err)
				r.Host = host
				c.Eventually("the route answers", func() bool {
					a, err := http.DefaultTransport.RoundTrip(r)
					return err == nil && a.Body.Close() == nil && a.StatusCode == http.StatusOK
				})
			}
			logs := ""
			for want := range strings.Lines(e2e.Read(t, filepath.Join(dir, "logs"))) {
				c.Eventually("the logs have "+want, func() bool {
					if !strings.Contains(logs, strings.TrimSpace(want)) {
						logs = c.Orch("logs", name)
					}
					return strings.Contains(logs, strings.TrimSpace(want))
				})
			}
			e2e.Says(t, c.Orch(run...), "unchanged")
		})
	}
}
