// Package runtimetest is the conformance suite for implementations of worker.Runtime.
// It tests the contract of that interface with real containers and processes.
package runtimetest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/testneed"
)

// Fixture describes the runtime to test.
type Fixture struct {
	Cluster string
	New     func(t *testing.T) worker.Runtime // returns a new instance, as after a restart of the agent
	Image   string                            // of TaskSpec; empty for runtime process
	Prog    string                            // path in a task of the program from Build
	Root    bool                              // tasks may have another user, mounts and files anywhere
	// Args let another process open the runtime: see Main.
	Args []string
	// Left returns what still exists of the cluster on the host after all tasks have
	// been removed.
	Left func(t *testing.T) []string
}

// Build builds the suite's static test program in a temporary folder and returns its
// path. If $ORCH_TEST_PROG is set, it copies that program instead, so the Makefile links it only once.
func Build(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for d := dir; len(d) > len(os.TempDir()); d = filepath.Dir(d) {
		if err := os.Chmod(d, 0o755); err != nil { // other users must reach it
			t.Fatal(err)
		}
	}
	prog := filepath.Join(dir, "prog")
	const source = "orch/agent/runtime/runtimetest/testdata/prog"
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", prog, source)
	if built := os.Getenv("ORCH_TEST_PROG"); built != "" {
		cmd = exec.Command("install", "-m", "755", built, prog)
	}
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cannot build the test program: %v\n%s", err, out)
	}
	return prog
}

// Run runs the suite.
func Run(t *testing.T, f Fixture) {
	for _, c := range []struct {
		name string
		run  func(*suite)
	}{
		{"exit codes and output", exits}, {"environment and folder", environment},
		{"secrets in arguments", secretArguments},
		{"stop is graceful", graceful}, {"stop kills after the grace", kills},
		{"stop tells exit code 137 from a kill", exitsLikeAKill},
		{"no process is left", daemons}, {"start and remove twice", twice},
		{"a new agent finds its tasks", adopts}, {"exec", execs},
		{"a cancelled command leaves no process", execTree}, {"exec with a terminal", terminal},
		{"exec with separate streams", streams}, {"exec ends for a background process", background},
		{"log: tail and follow", logs}, {"files", files}, {"volumes", volumes}, {"a volume is removed", removeVolume},
		{"a generation is a volume of its own", generations}, {"a volume that is gone isn't created again", goneVolume},
		{"an incoming volume is left to its operation", incomingVolume}, {"a missing folder isn't created", goneFolder},
		{"volumes are only pruned on request", prunedVolume},
		{"a missing folder is created on request", createdFolder}, {"a file is writable", writableFile},
		{"a folder is mounted as a whole", wholeFolder}, {"a volume starts with files", volumeWithFiles},
		{"a tmpfs has options", tmpfsOptions},
		{"a volume has an owner", ownedVolume}, {"files are reloaded", reloads}, {"attach", attaches},
		{"a new volume is its user's", newVolume},
		{"files of another user are reloaded", reloadsOfUser}, {"copies", copies},
		{"user", users}, {"out of memory", memory}, {"wait ends with its context", waits},
		{"bad command", badCommand}, {"a task and its sidecar share 127.0.0.1", sharedNetwork},
		{"freeze and thaw", freezes}, {"no task is left frozen", watchdog},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &suite{T: t, f: f, rt: f.New(t)}
			t.Cleanup(s.clean)
			c.run(s)
		})
	}
	t.Run("nothing is left", func(t *testing.T) {
		rt := f.New(t)
		if err := rt.Prune(t.Context(), nil, true); err != nil {
			t.Fatal(err)
		}
		if left := f.Left(t); len(left) > 0 {
			t.Errorf("left: %q", left)
		}
	})
}

// suite is the state of one test case.
type suite struct {
	*testing.T
	f    Fixture
	rt   worker.Runtime
	made []string // ids of the tasks from task
}

// needRoot skips a case for a runtime that can't run it without root.
func (s *suite) needRoot() {
	s.Helper()
	if !s.f.Root {
		testneed.Root(s)
	}
}

// task returns a task that runs the test program with steps.
func (s *suite) task(steps ...string) *task.Task {
	n := len(s.made) + 1
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' {
			return r
		}
		return '-'
	}, strings.ToLower(s.Name()[strings.LastIndex(s.Name(), "/")+1:]))
	t := &task.Task{
		ID: fmt.Sprintf("suite/%s.1#%d", name, n), Cluster: s.f.Cluster, Stack: "suite", Service: name,
		Slot: "suite/" + name + ".1", Version: "v1",
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		Spec: &api.TaskSpec{
			Runtime: s.rt.Name(), Image: s.f.Image, Pull: api.PullNever, Entrypoint: []string{s.f.Prog}, Command: steps,
			StopSignal: "SIGTERM", StopGrace: durationpb.New(time.Minute),
		},
	}
	s.made = append(s.made, t.ID)
	return t
}

func (s *suite) clean() {
	ctx := context.Background()
	for _, id := range s.made {
		if err := s.rt.Remove(ctx, id); err != nil {
			s.Error(err)
		}
		if o, err := s.rt.Inspect(ctx, id); err != nil || o.Phase != task.Absent {
			s.Errorf("after Remove: %+v, %v", o, err)
		}
	}
}

func (s *suite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// until polls until a condition holds.
func (s *suite) until(what string, holds func() bool) {
	s.Helper()
	deadline := time.After(2 * time.Minute)
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for !holds() {
		select {
		case <-again.C:
		case <-deadline:
			s.Fatalf("waited in vain until %s", what)
		}
	}
}

func (s *suite) start(t *task.Task) task.Observed {
	s.Helper()
	s.check(s.rt.Prepare(s.Context(), t, nil))
	o, err := s.rt.Start(s.Context(), t)
	s.check(err)
	return o
}

func (s *suite) wait(id string) task.Observed {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	o, err := s.rt.Wait(ctx, id)
	s.check(err)
	return o
}

// run runs a task to its end and returns its output.
func (s *suite) run(t *task.Task) (task.Observed, string) {
	s.Helper()
	s.start(t)
	o := s.wait(t.ID)
	return o, s.output(t.ID, -1)
}

func (s *suite) output(id string, tail int) string {
	s.Helper()
	var b strings.Builder
	s.check(s.rt.Logs(s.Context(), id, task.LogOptions{Tail: tail}, func(l task.Line) error {
		if l.Time.IsZero() {
			s.Errorf("line %q has no time", l.Text)
		}
		fmt.Fprintf(&b, "%s: %s\n", l.Stream, l.Text)
		return nil
	}))
	return b.String()
}

// ready follows the task's log until a line starts with text.
func (s *suite) ready(id, text string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	found := fmt.Errorf("found")
	err := s.rt.Logs(ctx, id, task.LogOptions{Follow: true, Tail: -1}, func(l task.Line) error {
		if strings.HasPrefix(string(l.Text), text) {
			return found
		}
		return nil
	})
	if err != found {
		s.Fatalf("the task never printed %q: %v\n%s", text, err, s.output(id, 3))
	}
}
