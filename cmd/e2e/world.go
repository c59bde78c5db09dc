package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

// World has hosts, usually three, each with its own Docker and address, whose engines form a cluster.
type World struct {
	*testing.T
	*testhosts.Set
	writes int
}

// Image is on all hosts of a world. It has the program cmd/internal/testhosts/testserver.
const Image = "orch-world/server:1"

// NewWorld returns a world with a cluster.
func NewWorld(t *testing.T) *World {
	w := NewHosts(t, testhosts.Options{Docker: true})
	w.Form()
	return w
}

// Form creates a cluster of three engines.
func (w *World) Form() {
	w.Helper()
	w.Orch(w.Hosts[0], "cluster", "init", "--advertise", w.Hosts[0].Addr)
	token := strings.TrimSpace(w.Orch(w.Hosts[0], "cluster", "token", "-q", "engine"))
	for _, h := range w.Hosts[1:] {
		w.Orch(h, "join", "--token", token, "--advertise", h.Addr, w.Hosts[0].Addr)
	}
	w.Whole()
}

// NewHosts returns a world of three hosts without a cluster.
func NewHosts(t *testing.T, o testhosts.Options) *World { return StartHosts(t, 3, o) }

// StartHosts is like NewHosts, for any number of hosts.
func StartHosts(t *testing.T, count int, o testhosts.Options) *World {
	testneed.Time(t)
	testneed.That(t, "test hosts", testhosts.Missing())
	set, err := testhosts.Up(t.Context(), count, o)
	Must(t, err)
	w := &World{T: t, Set: set}
	t.Cleanup(func() {
		if t.Failed() {
			for _, h := range w.Hosts {
				log, _ := os.ReadFile(h.Path("/var/lib/orch/engine.log"))
				t.Logf("engine.log of %s:\n%s", h.Name, log[max(0, len(log)-8000):])
			}
		}
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	Must(t, w.Load(t.Context(), Image))
	CopyProgram(t, Orch(), w.Program())
	return w
}

// CopyProgram copies an executable in another process. In this one, the race detector would stop the clients of all
// tests for seconds to check so large a buffer, and a concurrent fork would keep the copy open for writing (ETXTBSY).
func CopyProgram(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "install", "-m", "755", from, to).CombinedOutput(); err != nil {
		t.Fatalf("cannot copy %s: %v\n%s", from, err, out)
	}
}

// Program returns the path of orch, which is the same on all hosts.
func (w *World) Program() string { return filepath.Join(w.Dir, "orch") }

// Programs returns a folder that is on every host's PATH.
func (w *World) Programs() string { return filepath.Join(w.Dir, "programs") }

// Command returns a command of orch on a host.
func (w *World) Command(h *testhosts.Host, args ...string) *Cmd {
	return w.CommandFor(w.Context(), h, args...)
}

// CommandFor is like Command, with a context of its own.
func (w *World) CommandFor(ctx context.Context, h *testhosts.Host, args ...string) *Cmd {
	cmd := OnFor(ctx, w.T, h, w.Program(), args...)
	cmd.Env = append(cmd.Env, "ORCH_HOME=/var/lib/orch", "ORCH_CONTEXT=local",
		"PATH="+w.Programs()+":"+os.Getenv("PATH"))
	return cmd
}

// Orch runs a command that must succeed, and returns its standard output.
func (w *World) Orch(h *testhosts.Host, args ...string) string {
	w.Helper()
	out, err := w.Command(h, args...).Output()
	if err != nil {
		w.Fatalf("orch %s on %s: %v", strings.Join(args, " "), h.Name, err)
	}
	return string(out)
}

// Eventually waits until is returns true.
func (w *World) Eventually(what string, is func() bool) {
	w.Helper()
	if Becomes(Awaited, is) {
		return
	}
	for _, h := range w.Hosts {
		for _, args := range [][]string{{"cluster", "info"}, {"node", "ls"}, {"ps", "-a", "-o", "wide"}} {
			_ = w.Command(h, args...).Run() // for the log
		}
	}
	w.Fatalf("%s: it never came to pass", what)
}

// Ask decodes the JSON that orch prints. It returns false if orch fails.
func (w *World) Ask(h *testhosts.Host, to any, args ...string) bool {
	return w.ask(h, to, args...) == nil
}

func (w *World) ask(h *testhosts.Host, to any, args ...string) error {
	out, err := w.Command(h, append(args, "-o", "json")...).Output()
	if err != nil {
		return err
	}
	return json.Unmarshal(out, to)
}

// Whole waits until each engine sees one leader and three voters, and all nodes are up.
func (w *World) Whole() {
	w.Helper()
	w.Eventually("three engines, and all nodes up", func() bool { return w.CheckWhole(w.ask, w.Hosts...) == nil })
}

// Leader returns the host whose engine leads, and the others.
func (w *World) Leader() (*testhosts.Host, []*testhosts.Host) {
	w.Helper()
	var lead int
	w.Eventually("an engine leads", func() bool {
		var err error
		lead, err = w.Set.Leader(w.ask)
		return err == nil
	})
	return w.Hosts[lead], w.But(w.Hosts[lead])
}

// But returns all hosts but one.
func (w *World) But(one *testhosts.Host) []*testhosts.Host {
	return slices.DeleteFunc(slices.Clone(w.Hosts), func(h *testhosts.Host) bool { return h == one })
}

// Write tries to change the cluster's state.
func (w *World) Write(h *testhosts.Host) (string, error) {
	w.writes++
	cmd := w.Command(h, "secret", "create", fmt.Sprintf("s-%d-%d", time.Now().UnixNano(), w.writes), "-")
	cmd.Stdin = strings.NewReader("x")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Deploy runs a stack with the service web, which gets these further arguments.
func (w *World) Deploy(stack, service string) {
	w.Helper()
	path := filepath.Join(w.Dir, stack+".star")
	text := fmt.Sprintf(`stack(%q, services = [service("web", image = %q, stop_grace = "1s", drain = "0s",
    health = health.http("/health", port = 8888, interval = "200ms"), update = rollout(monitor = "0s"), %s)])
`, stack, Image, service)
	Must(w.T, os.WriteFile(path, []byte(text), 0o644))
	w.Orch(w.Hosts[0], "run", path)
}

// Remove removes a stack and waits until its containers are gone.
func (w *World) Remove(stack string) {
	w.Helper()
	w.Orch(w.Hosts[0], "stack", "rm", stack)
	w.Eventually("the stack is gone", func() bool { return len(w.Containers(stack, w.Hosts...)) == 0 })
}

// Containers returns the running containers of a stack, or of STACK-SERVICE, on some hosts: the host's name by id.
func (w *World) Containers(of string, on ...*testhosts.Host) map[string]string {
	w.Helper()
	all := map[string]string{}
	for _, h := range on {
		out, err := Command(w.T, "docker", "-H", "unix://"+h.Docker, "ps", "--no-trunc", "--format",
			"{{.ID}} {{.Names}}").Output()
		Must(w.T, err)
		for line := range strings.Lines(string(out)) {
			id, name, _ := strings.Cut(line, " ")
			if after, is := strings.CutPrefix(name, "orch-"+of); is && strings.ContainsAny(after[:1], "-.") {
				all[id] = h.Name
			}
		}
	}
	return all
}

// Start restarts a daemon that was killed, as its unit would.
func (w *World) Start(h *testhosts.Host) {
	w.Helper()
	log, err := os.OpenFile(h.Path("/var/lib/orch/engine.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	Must(w.T, err)
	defer log.Close()
	cmd := w.CommandFor(context.Background(), h, "agent")
	cmd.Stdout, cmd.Stderr = log, log
	Must(w.T, cmd.Start())
	go func() { _ = cmd.Wait() }() // ends with the host
}

// Kill kills the daemons of hosts.
func (w *World) Kill(all ...*testhosts.Host) {
	w.Helper()
	for _, h := range all {
		Must(w.T, h.KillAll("orch"))
		w.Eventually("the daemon is gone", func() bool {
			left, err := h.Processes("orch")
			return err == nil && len(left) == 0
		})
	}
}

// Impatient repeats requests that aren't answered soon.
var Impatient = &http.Client{Timeout: 5 * time.Second}
