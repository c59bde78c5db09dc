package hosts

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"orch/cmd/e2e"
)

// worldRollout is a rollout in the output of `orch rollout ls -o json`.
type worldRollout struct {
	ServiceID string `json:"service_id"`
	Outcome   string
	ToVersion string `json:"to_version"`
	Journal   []struct {
		Kind   string
		Slots  []string
		Engine bool
	}
}

// rolledOver updates a service, kills the leader in the middle, and checks that another leader continues exactly there:
// every slot is replaced once.
func (w *world) rolledOver(strategy string) {
	w.Helper()
	path := filepath.Join(w.Dir, "rolled.star")
	text := fmt.Sprintf(`load("@orch//rollout.star", "canary")
stack("rolled", services = [service("web", image = %q, replicas = 6, stop_grace = "1s", drain = "0s",
    env = {"TAG": param("tag")}, health = health.http("/health", port = 8888, interval = "200ms"),
    update = rollout(%s))])
`, e2e.Image, strategy)
	e2e.Must(w.T, os.WriteFile(path, []byte(text), 0o644))
	w.Orch(w.Hosts[0], "run", path, "--set", "tag=one")
	lead, rest := w.Leader()
	run := w.Command(rest[0], "run", path, "--set", "tag=two")
	var said bytes.Buffer
	run.Stdout, run.Stderr = &said, &said
	e2e.Must(w.T, run.Start())
	under := func(h int) *worldRollout {
		var all []worldRollout
		w.awaitAnswer(rest[h], &all, "rollout", "ls")
		i := slices.IndexFunc(all, func(r worldRollout) bool { return r.ServiceID == "rolled/web" })
		if i < 0 {
			return nil
		}
		return &all[i]
	}
	w.Eventually("the second batch is under way", func() bool {
		r := under(0)
		return r != nil && len(r.Journal) >= 5
	})
	e2e.Must(w.T, lead.Signal(syscall.SIGKILL, "orch"))
	if err := run.Wait(); err != nil {
		w.Errorf("orch run, whose leader was killed: %v\n%s", err, said.String())
	}
	r := under(0)
	if r == nil || r.Outcome != "succeeded" {
		w.Fatalf("the rollout is %+v\n%s", r, said.String())
	}
	replaced := map[string]int{}
	for _, op := range r.Journal {
		for _, s := range op.Slots {
			if op.Kind == "replace" {
				if replaced[s]++; replaced[s] > 1 {
					w.Errorf("%s was replaced twice", s)
				}
			}
		}
	}
	w.Start(lead)
	w.Whole()
	w.Eventually("six tasks of the new version, and nothing else", func() bool {
		var tasks []struct {
			Version string
			Status  struct{ Ready bool }
		}
		if !w.Ask(rest[0], &tasks, "ps", "rolled") || len(tasks) != 6 || len(w.Containers("rolled", w.Hosts...)) != 6 {
			return false
		}
		for _, t := range tasks {
			if t.Version != r.ToVersion || !t.Status.Ready {
				return false
			}
		}
		return true
	})
	if strings.Contains(said.String(), "rolled back") {
		w.Errorf("it was taken back in between:\n%s", said.String())
	}
	w.Remove("rolled")
}
