package process

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"orch/agent/task"
	"orch/engine/api"
)

// Only one call works on a task at a time, also while the task is removed and created again.
func TestOneCallPerTask(t *testing.T) {
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(secrets)
	r, err := New(Config{Cluster: secrets, Dir: t.TempDir(), SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	const id = "s/web.1#1"
	var calls sync.WaitGroup
	var working atomic.Int32
	for range 4 {
		calls.Go(func() {
			for range 2000 {
				unlock, err := r.busy.Lock(t.Context(), id)
				if err != nil {
					t.Error(err)
					return
				}
				if n := working.Add(1); n != 1 {
					t.Errorf("%d calls at once", n)
				}
				runtime.Gosched()
				working.Add(-1)
				unlock()
			}
		})
	}
	calls.Go(func() {
		for range 500 {
			if err := r.Remove(t.Context(), id); err != nil {
				t.Error(err)
			}
		}
	})
	calls.Wait()
}

// The launch file is on a disk, so the variables and commands that contain secrets are in other files, in memory.
func TestSecretsOfTheEnvironmentReachNoDisk(t *testing.T) {
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(secrets)
	r, err := New(Config{Cluster: secrets, Dir: t.TempDir(), SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	spec := &api.TaskSpec{Command: []string{"x"}, Env: map[string]string{"PW": "hunter2", "PATH": "hunter3", "A": "b"}}
	prepared := &task.Task{ID: "s/web.1#1", Spec: spec, SecretEnv: []string{"PATH", "PW"}}
	spec.Command, prepared.Secrets = []string{"x", "-p", "hunter4"}, task.Secrets{"pw": "hunter4"}
	if err := r.Prepare(t.Context(), prepared, nil); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(r.dir(prepared.ID), launchFile))
	if err != nil || strings.Contains(string(text), "hunter") {
		t.Errorf("the disk has %s, %v", text, err)
	}
	var l launch
	if err := load(r.dir(prepared.ID), launchFile, &l); err != nil {
		t.Fatal(err)
	}
	if err := l.addSecrets(); err != nil {
		t.Fatal(err)
	}
	paths := slices.DeleteFunc(slices.Clone(l.Env), func(e string) bool { return !strings.HasPrefix(e, "PATH=") })
	if !slices.Contains(l.Env, "PW=hunter2") || !slices.Contains(l.Env, "A=b") ||
		!slices.Equal(paths, []string{"PATH=hunter3"}) {
		t.Errorf("the environment is %q", l.Env)
	}
	if !slices.Equal(l.Argv, spec.Command) {
		t.Errorf("the command is %q", l.Argv)
	}
	if err := r.Remove(t.Context(), prepared.ID); err != nil {
		t.Fatal(err)
	}
	if err := l.addSecrets(); err == nil || !strings.Contains(err.Error(), "the host has restarted") {
		t.Errorf("after the files are gone: %v", err)
	}
}
