package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"orch/cmd/internal/socket"
	"orch/internal/testneed"
)

// NoDocker is the variable that hides this machine's Docker from orch. All tests share that daemon, so a cluster that
// doesn't need it would wait for their containers, and its doctor would report their volumes.
const NoDocker = "DOCKER_HOST=unix:///nonexistent/docker.sock"

// Local runs the real program with a data folder of its own.
type Local struct {
	*testing.T
	Home   string // the data folder
	Engine *Cmd   // after Start
	Docker bool   // orch sees this machine's Docker; see UseDocker
	ended  chan error
}

// NewLocal returns a host without a cluster, and stops its cluster at the end. It makes the test a parallel one.
func NewLocal(t *testing.T) *Local {
	testneed.Time(t)
	t.Parallel()
	c := &Local{T: t, Home: t.TempDir()}
	t.Cleanup(func() {
		if out, err := c.Command("down").CombinedOutput(); err != nil {
			t.Errorf("orch down: %v\n%s", err, out)
		}
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(c.Home, "engine.log"))
			t.Logf("engine.log:\n%s", log)
		}
	})
	return c
}

// UseDocker requires this machine's Docker, and lets orch see it. Call it before the cluster starts.
func (c *Local) UseDocker() {
	c.Helper()
	testneed.That(c, "Docker's daemon and its command", exec.Command("docker", "version").Run())
	c.Docker = true
}

// Command returns a command of orch that runs in the data folder.
func (c *Local) Command(args ...string) *Cmd {
	cmd := Logged(c.T, exec.Command(Orch(), args...))
	cmd.Env = append(os.Environ(), "ORCH_HOME="+c.Home, "ORCH_CONTEXT=local")
	if !c.Docker {
		cmd.Env = append(cmd.Env, NoDocker)
	}
	cmd.Dir = c.Home
	return cmd
}

// Orch runs a command that must succeed, and returns its output.
func (c *Local) Orch(args ...string) string {
	c.Helper()
	out, err := c.Command(args...).CombinedOutput()
	if err != nil {
		c.Fatalf("orch %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Start runs `orch engine` until Kill is called.
func (c *Local) Start() {
	c.Helper()
	log, err := os.OpenFile(filepath.Join(c.Home, "engine.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	Must(c.T, err)
	defer log.Close()
	c.Engine = c.Command("engine")
	c.Engine.Stdout, c.Engine.Stderr = log, log
	c.Engine.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	Must(c.T, c.Engine.Start())
	c.ended = make(chan error, 1)
	go func(cmd *Cmd, ended chan<- error) { ended <- cmd.Wait() }(c.Engine, c.ended)
	c.AwaitCluster()
}

// AwaitCluster waits until a daemon that is starting responds to commands.
func (c *Local) AwaitCluster() {
	c.Helper()
	c.Eventually("the cluster answers", func() bool {
		conn, err := socket.Dial(c.Context(), c.Home) // this costs much less than a command that fails
		if err != nil {
			return false
		}
		conn.Close()
		return c.Command("cluster", "info").Run() == nil
	})
}

// Kill kills the engine that Start has started.
func (c *Local) Kill() {
	c.Helper()
	Must(c.T, c.Engine.Process.Kill())
	<-c.ended
}

// Task is a task in the output of `orch ps -o json`.
type Task struct {
	ID      string `json:"id"`
	Version string `json:"version"`
	Status  struct {
		State     string `json:"state"`
		Ready     bool   `json:"ready"`
		RuntimeID string `json:"runtime_id"`
	} `json:"status"`
}

// Tasks returns the wanted tasks by id.
func (c *Local) Tasks() map[string]Task {
	c.Helper()
	var all []Task
	out, err := c.Command("ps", "-o", "json").Output()
	if err != nil {
		c.Fatalf("orch ps: %v", err)
	}
	Must(c.T, json.Unmarshal(out, &all))
	byID := map[string]Task{}
	for _, t := range all {
		byID[t.ID] = t
	}
	return byID
}

// Eventually waits until is returns true.
func (c *Local) Eventually(what string, is func() bool) {
	c.Helper()
	if !Becomes(Awaited, is) {
		out, _ := c.Command("ps", "-a", "-o", "wide").CombinedOutput()
		c.Fatalf("%s: it never came to pass\n%s", what, out)
	}
}

// Write writes a file in the data folder and returns its path.
func (c *Local) Write(name, text string) string {
	c.Helper()
	path := filepath.Join(c.Home, name)
	Must(c.T, os.WriteFile(path, []byte(text), 0o600))
	return path
}
