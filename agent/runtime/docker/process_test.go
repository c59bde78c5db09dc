package docker_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/testneed"
)

var _ worker.Finder = (*docker.Runtime)(nil)

func TestProcessesOfContainers(t *testing.T) {
	_, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	start := func(name string, spec *api.TaskSpec) task.Observed {
		x := &task.Task{
			ID: "proc/" + name + ".1#1", Cluster: cluster, Stack: "proc", Service: name, Spec: spec,
			Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		}
		t.Cleanup(func() {
			ctx := context.Background()
			if err := errors.Join(rt.Remove(ctx, x.ID), rt.Prune(ctx, nil, true)); err != nil {
				t.Error(err)
			}
		})
		o, err := rt.Start(t.Context(), x)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	o := start("runs", waiting(ref))
	pid := o.Processes.PID
	group, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if !strings.Contains(string(group), o.RuntimeID) {
		testneed.That(t, "a Docker daemon on this machine", errors.New("the container's process isn't visible"))
	}
	if known, found := rt.Find(o.RuntimeID, pid), rt.Find(o.RuntimeID, 0); known != pid || found != pid {
		t.Errorf("found the processes %d and %d, want %d", known, found, pid)
	}
	if other := rt.Find(o.RuntimeID, os.Getpid()); other != 0 {
		t.Errorf("process %d has only taken over the id of the container's", other)
	}
	if err := rt.Remove(t.Context(), o.TaskID); err != nil || rt.Find(o.RuntimeID, pid) != 0 {
		t.Errorf("found after its end; %v", err)
	}

	script := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/no/such/interpreter\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	spec := waiting(ref)
	spec.Entrypoint = []string{"/script"}
	spec.Mounts = []*api.Mount{{Type: api.MountBind, Source: script, Target: "/script", ReadOnly: true}}
	if o := start("fails", spec); o.Phase != task.Exited || o.ExitCode == 0 {
		t.Errorf("a program that cannot be executed: %+v", o)
	}
}

// The socket of a daemon that was stopped with SIGSTOP accepts connections, and nothing is read from them.
func TestFactsOfADaemonThatHangs(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	rt := openAt(t, socket)
	var inspecting sync.WaitGroup
	defer inspecting.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	inspecting.Go(func() { _, _ = rt.Inspect(ctx, "a/b.1#1") }) // it holds the client's lock until ctx ends
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	soon, cancelSoon := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancelSoon()
	if got := rt.Facts(soon).Error; !strings.Contains(got, "Docker does not answer") {
		t.Errorf("got %q", got)
	}
}

// dockerd closes its listeners before it stops containers and networks (cmd/dockerd/daemon.go), and serves the open
// connections meanwhile. The error is one that version 20.10 returned then.
func TestErrorsOfADaemonThatShutsDown(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var stops atomic.Bool
	daemon := &httptest.Server{Listener: l, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/_ping" {
				return
			}
			if stops.Load() {
				l.Close()
			}
			http.Error(w, "failed to update store for object type *libnetwork.endpoint", http.StatusInternalServerError)
		}),
	}}
	daemon.Start()
	defer daemon.Close()
	rt := openAt(t, socket)
	x := &task.Task{
		ID: "a/b.1#1", Stack: "a", Spec: waiting("image"),
		Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
	}
	if _, err := rt.Start(t.Context(), x); err == nil || task.IsHostFault(err) {
		t.Errorf("of a daemon that keeps running: %v", err)
	}
	stops.Store(true)
	if _, err := rt.Start(t.Context(), x); !task.IsHostFault(err) {
		t.Errorf("of a daemon that shuts down: %v", err)
	}
}

// openAt returns a runtime for the daemon at a socket.
func openAt(t *testing.T, socket string) *docker.Runtime {
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(secrets) })
	rt, err := docker.New(docker.Config{Cluster: "c", Host: "unix://" + socket, SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { rt.Close() })
	return rt
}
