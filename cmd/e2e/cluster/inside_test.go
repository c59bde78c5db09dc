package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// A command in a task depends on its task, its node, the engine that it was started at and the permission of its
// operator, and on nothing else. The same holds for a console.
func TestWhatACommandInATaskOutlives(t *testing.T) {
	f := newFleet(t)
	f.three()
	f.up("n1", "n1", "n2", "n3")
	path := filepath.Join(f.dir, "web.star")
	e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, `stack("web", services = [service("app", mode = "global",
    runtime = "process", command = ["sleep", %q], stop_grace = "1s",
    update = rollout(monitor = "0s"))])`, f.word), 0o600))
	f.on("n1", "run", path)
	for name, role := range map[string]string{"ann": "deploy", "vera": "view"} {
		f.on("n1", "operator", "add", name, "--role", role, "--out", name+".json")
		f.on("n1", "context", "import", name, name+".json")
	}
	lead := f.leader("n1")
	var rest []string
	for _, name := range []string{"n1", "n2", "n3"} {
		if name != lead {
			rest = append(rest, name)
		}
	}
	at, node := rest[0], rest[1]
	task := "web/app." + node

	f.refused(at, "may only view", "exec", "--context", "vera", task, "true")
	f.refused(at, "may only view", "port-forward", "--context", "vera", task, "0:80")
	f.refused(at, "may only view", "console", "--context", "vera", "web/app", "true")
	anns := e2e.TalkTo(t, f.command(at, "exec", "--context", "ann", "-i", task, "cat"))
	anns.Echoes("allowed")
	f.on(at, "operator", "rm", "ann")
	anns.Ends("not, or no longer, known to the cluster")

	// It continues after the end of its input.
	const script = `while read -r line; do echo "$line"; done; sleep 1000; exit`
	name := f.word + "-command"
	c := e2e.TalkTo(t, f.command(at, "exec", "-i", task, "sh", "-c", script, name))
	c.Echoes("before")
	f.on(at, "node", "pause", lead)
	f.on(at, "node", "pause", at)
	console := e2e.TalkTo(t, f.command(at, "console", "web/app", "sh", "-c", script, name))
	console.Echoes("before")
	f.on(at, "node", "activate", lead)
	f.on(at, "node", "activate", at)
	f.kill(lead)
	c.Echoes("without a leader")
	if out := f.on(at, "exec", task, "echo", "new"); out != "new\n" {
		t.Errorf("a new command printed %q", out)
	}
	c.Echoes("after")
	console.Echoes("after")
	f.start(lead)
	f.up(at, "n1", "n2", "n3")

	pid := f.pid(node)
	e2e.Must(t, syscall.Kill(pid, syscall.SIGSTOP))
	c.Ends("the connection to the task's node was lost")
	console.Ends("the connection to the task's node was lost")
	f.doctor(at).Finds("node " + node + ": it has been down")
	e2e.Must(t, syscall.Kill(pid, syscall.SIGCONT))
	f.up(at, node)
	f.eventually("the command is killed", func() bool { return len(e2e.Processes(name)) == 0 })
	f.doctor(at).Healed()
}
