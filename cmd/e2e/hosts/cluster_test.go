package hosts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/*.go agent/session agent/worker engine/*.go engine/clusterapi/leaderproxy engine/dispatch
//orch:covers engine/membership engine/store cmd/internal/daemon

// These match the agent and the engine: how often facts are refreshed at least, and when a silent node is down.
const (
	factsEvery = 10 * time.Second
	downAfter  = 3 * time.Second
)

// TestClusterOnHosts: engines, nodes and helper processes fail on three hosts. Their orch has the race detector,
// and a node that misses three seconds of heartbeats fails the test. So it needs an idle machine, and runs alone.
func TestClusterOnHosts(t *testing.T) {
	all := newHosts(t, testhosts.Options{Docker: true})
	all.DetectRaces()
	all.Form()
	all.Deploy("kept", `replicas = 6, reschedule_after = "1h"`)
	kept := all.Containers("kept", all.Hosts...)
	spread := map[string]int{}
	for _, host := range kept {
		spread[host]++
	}
	if !maps.Equal(spread, map[string]int{"n1": 2, "n2": 2, "n3": 2}) {
		t.Errorf("six replicas on %v", spread)
	}
	unchanged := func(w *world) {
		w.Helper()
		w.Eventually("all of the stack is ready", func() bool {
			var tasks []e2e.Task
			if !w.Ask(w.Hosts[0], &tasks, "ps", "kept") {
				return false
			}
			return len(tasks) == 6 && !slices.ContainsFunc(tasks, func(t e2e.Task) bool { return !t.Status.Ready })
		})
		if now := w.Containers("kept", w.Hosts...); !maps.Equal(now, kept) {
			w.Errorf("containers were %v, and are %v", kept, now)
		}
		w.Doctor(w.Hosts[0]).Healed()
	}

	all.parts([]part{
		{"leader cut off: writes are accepted again, nothing restarts", func(w *world) {
			lead, rest := w.Leader()
			e2e.Must(w.T, lead.Cut())
			w.awaitWrite(rest[0])
			if out, err := w.Write(lead); err == nil {
				w.Errorf("the leader that was cut off accepted a write: %s", out)
			}
			w.Doctor(lead).Finds("it has no leader")
			w.Doctor(rest[0]).Finds("node " + lead.Name + ": it has been down")
			e2e.Must(w.T, lead.Heal())
			w.Whole()
			unchanged(w)
		}},
		{"leader stopped in order: writes go on, nothing restarts", func(w *world) {
			lead, rest := w.Leader()
			e2e.Must(w.T, lead.Signal(syscall.SIGTERM, "orch"))
			w.awaitWrite(rest[0])
			w.Eventually("the daemon is gone", func() bool {
				left, err := lead.Processes("orch")
				return err == nil && len(left) == 0
			})
			w.Start(lead)
			w.Whole()
			unchanged(w)
		}},
		{"a rolling update, its leader killed in mid-batch: another one goes on exactly", func(w *world) {
			w.rolledOver(`parallelism = 2, monitor = "1s"`)
			unchanged(w)
		}},
		{"a canary, its leader killed in mid-batch: another one goes on exactly", func(w *world) {
			w.rolledOver(`strategy = canary, monitor = "0s",
    params = {"count": 2, "bake": "1s", "parallelism": 2, "monitor": "1s"}`)
			unchanged(w)
		}},
		{"leader killed: a command in a task and a connection to it go on", func(w *world) {
			w.entered()
			unchanged(w)
		}},
		{"two of three lost: writes say why not, tasks run on, quorum comes back", func(w *world) {
			lead, rest := w.Leader()
			w.Kill(lead, rest[0])
			w.Eventually("a write is refused", func() bool {
				out, err := w.Write(rest[1])
				return err != nil && strings.Contains(out, "no leader")
			})
			if now := w.Containers("kept", w.Hosts...); !maps.Equal(now, kept) {
				w.Errorf("containers were %v, and are %v", kept, now)
			}
			w.Doctor(rest[1]).Finds("it has no leader", "orch cluster recover")
			w.Start(lead)
			w.Start(rest[0])
			w.Whole()
			w.awaitWrite(rest[1])
			unchanged(w)
		}},
		{"all engines killed and started: tasks are adopted", func(w *world) {
			w.Kill(w.Hosts...)
			if now := w.Containers("kept", w.Hosts...); !maps.Equal(now, kept) {
				w.Errorf("without orch, containers were %v, and are %v", kept, now)
			}
			for _, h := range w.Hosts {
				w.Start(h)
			}
			w.Whole()
			unchanged(w)
		}},
		{"node cut off and healed: replaced elsewhere, no duplicates, others untouched", func(w *world) {
			w.Deploy("moved", "replicas = 6")
			lead, rest := w.Leader()
			out := rest[0]
			others := []*testhosts.Host{lead, rest[1]}
			before := w.Containers("moved", others...)
			e2e.Must(w.T, out.Cut())
			w.Eventually("all run elsewhere", func() bool { return len(w.Containers("moved", others...)) == 6 })
			if n := len(w.Containers("moved", out)); n != 2 {
				w.Errorf("%d of 2 tasks run on while their node is cut off", n)
			}
			w.Doctor(lead).Finds("node " + out.Name + ": it has been down")
			e2e.Must(w.T, out.Heal())
			w.Whole()
			w.Eventually("no duplicates", func() bool { return len(w.Containers("moved", w.Hosts...)) == 6 })
			after := w.Containers("moved", others...)
			for id := range before {
				if after[id] == "" {
					w.Errorf("container %.12s of a node that was never away was restarted", id)
				}
			}
			unchanged(w)
			w.Remove("moved")
		}},
		{"Docker hangs: the node stays up and says so, its tasks stay", func(w *world) {
			lead, rest := w.Leader()
			h := rest[0]
			e2e.Must(w.T, h.Signal(syscall.SIGSTOP, "dockerd"))
			down := false
			w.Eventually("it says that Docker does not answer", func() bool {
				var nodes []struct {
					Name, Status string
					Facts        struct{ Runtimes []struct{ Error string } }
				}
				if !w.Ask(lead, &nodes, "node", "ls") {
					return false
				}
				said := false
				for _, n := range nodes {
					if n.Name == h.Name {
						down = down || n.Status != "up"
						for _, r := range n.Facts.Runtimes {
							said = said || r.Error != ""
						}
					}
				}
				return said
			})
			w.Doctor(lead).Finds("node " + h.Name + ": Docker can't be used")
			e2e.Must(w.T, h.Signal(syscall.SIGCONT, "dockerd"))
			if down {
				w.Error("the node was down because its Docker hung")
			}
			unchanged(w)
		}},
		{"the mesh's process hangs while tasks change: the node stays up, its tasks stay", func(w *world) {
			lead, rest := w.Leader()
			e2e.Must(w.T, rest[0].Signal(syscall.SIGSTOP, "orch-mesh"))
			var stacks []string
			for began := time.Now(); time.Since(began) < factsEvery+2*downAfter; {
				stack := fmt.Sprintf("changed%d", len(stacks)) // a new network configures the mesh again
				stacks = append(stacks, stack)
				w.Deploy(stack, "replicas = 3")
				var nodes []struct{ Name, Status string }
				w.awaitAnswer(lead, &nodes, "node", "ls")
				for _, node := range nodes {
					if node.Name == rest[0].Name && node.Status != "up" {
						w.Fatalf("%s is %s", node.Name, node.Status)
					}
				}
			}
			w.Doctor(lead).Finds("node " + rest[0].Name + ": a network check failed")
			e2e.Must(w.T, rest[0].Signal(syscall.SIGCONT, "orch-mesh"))
			unchanged(w)
			for _, stack := range stacks {
				w.Remove(stack)
			}
		}},
		{"drain with one replica: its successor is ready before it stops", func(w *world) {
			w.Deploy("single", "")
			was := slices.Collect(maps.Values(w.Containers("single", w.Hosts...)))[0]
			from := w.Hosts[slices.IndexFunc(w.Hosts, func(h *testhosts.Host) bool { return h.Name == was })]
			rest := w.But(from)
			drain := w.Command(rest[0], "node", "drain", "--wait", was)
			done := make(chan error, 1)
			go func() { done <- drain.Run() }()
			w.Eventually("the node is drained", func() bool {
				var tasks []e2e.Task
				if w.Ask(rest[0], &tasks, "ps", "single") &&
					!slices.ContainsFunc(tasks, func(t e2e.Task) bool { return t.Status.Ready }) {
					w.Fatalf("there was a moment without a ready one: %v", tasks)
				}
				// The old task's host is asked first: once the task is gone there, another one runs.
				if len(w.Containers("single", from)) == 0 && len(w.Containers("single", rest...)) == 0 {
					w.Fatal("there was a moment without any")
				}
				select {
				case err := <-done:
					e2e.Must(w.T, err)
					return true
				default:
					return false
				}
			})
			if left := w.Containers("", from); len(left) > 0 {
				w.Errorf("after the drain %d containers run on %s", len(left), was)
			}
			w.Orch(w.Hosts[0], "node", "activate", was)
			w.Remove("single")
		}},
	}...)
}
