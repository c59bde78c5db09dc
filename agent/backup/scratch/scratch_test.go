package scratch

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/runtime/docker"
	"orch/agent/runtime/process"
	"orch/agent/runtime/runtimetest"
	"orch/agent/task"
	"orch/agent/volume/follow"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Shim: process.ShimMain})
	os.Exit(m.Run())
}

// fixture is a runner with one runtime, whose tasks run the program of runtimetest.
type fixture struct {
	*testing.T
	cfg         Config
	runtime     Runtime
	prog, image string
}

// each runs a test with each runtime.
func each(t *testing.T, test func(*fixture)) {
	testneed.Time(t)
	prog := runtimetest.Build(t)
	for _, name := range []string{api.RuntimeProcess, api.RuntimeDocker} {
		t.Run(name, func(t *testing.T) {
			secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
			require.NoError(t, err)
			t.Cleanup(func() { os.RemoveAll(secrets) })
			f, cluster := &fixture{T: t, prog: prog}, filepath.Base(secrets)
			if name == api.RuntimeProcess {
				f.runtime, err = process.New(process.Config{Cluster: cluster, Dir: t.TempDir(), SecretsDir: secrets})
			} else {
				f.importImage(cluster + ":1")
				f.runtime, err = docker.New(docker.Config{Cluster: cluster, SecretsDir: secrets})
			}
			require.NoError(t, err)
			f.cfg = Config{Cluster: cluster, Dir: t.TempDir(), Runtimes: []Runtime{f.runtime}, Logger: slog.Default()}
			test(f)
			require.Eventually(t, f.isClean, time.Minute, 10*time.Millisecond)
		})
	}
}

func (f *fixture) importImage(name string) {
	testneed.Root(f)
	testneed.That(f, "Docker's daemon and its command", exec.Command("docker", "version").Run())
	out, err := exec.Command("sh", "-c", `tar -C "$0" -c prog | docker import - "$1"`, filepath.Dir(f.prog), name).
		CombinedOutput()
	require.NoError(f, err, "%s", out)
	f.Cleanup(func() { _ = exec.Command("docker", "rmi", name).Run() })
	f.prog, f.image = "/prog", name
}

func (f *fixture) isClean() bool {
	tasks, err := f.runtime.List(f.Context())
	spaces, _ := os.ReadDir(f.cfg.Dir)
	return err == nil && len(tasks)+len(spaces) == 0
}

func (f *fixture) open() *Space {
	s, err := New(f.cfg).Open(f.Context(), follow.FileName("run"))
	require.NoError(f, err)
	return s
}

// assignment returns a task with the volumes data and other.
func (f *fixture) assignment(steps ...string) *api.Assignment {
	return &api.Assignment{Stack: "shop", Service: "db", Spec: &api.TaskSpec{
		Runtime: f.runtime.Name(), Image: f.image, Pull: api.PullNever, Entrypoint: []string{f.prog}, Command: steps,
		Env: map[string]string{"USES": task.DataVariable},
		Mounts: []*api.Mount{
			{Type: api.MountVolume, Source: "data", Target: "/orch-data", ReadOnly: true},
			{Type: api.MountVolume, Source: "other", Target: "/orch-other"},
		},
	}}
}

func (f *fixture) start(s *Space, as *api.Assignment) *Task {
	t, err := s.Start(f.Context(), as, Data{"data", s.Data()}, nil)
	require.NoError(f, err)
	return t
}

func (f *fixture) exec(t *Task, steps ...string) error {
	return t.Exec(f.Context(), append([]string{f.prog}, steps...), io.NopCloser(strings.NewReader("")))
}

func TestScratchTasks(t *testing.T) {
	each(t, func(f *fixture) {
		f.onlyReachesItsData()
		f.explainsItsEnd()
		f.outlivesItsAgent()
	})
}

func (f *fixture) onlyReachesItsData() {
	live, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(f, err)
	defer live.Close()
	host := f.TempDir()
	socket, err := net.Listen("unix", filepath.Join(host, "s"))
	require.NoError(f, err)
	defer socket.Close()
	bound := filepath.Join(host, "bound")
	require.NoError(f, os.Mkdir(bound, 0o777))

	s := f.open()
	defer s.Close()
	as := f.assignment("listen=127.0.0.1:7001", "listen="+live.Addr().String(), "wait")
	as.Spec.Health = &api.HealthCheck{Type: api.HealthTCP, Port: 7001}
	as.Spec.HostPorts = []*api.HostPort{{Port: uint32(live.Addr().(*net.TCPAddr).Port), Target: 7001}}
	data := s.Data()
	if os.Geteuid() == 0 {
		data = "/orch-data"
		as.Spec.Mounts = append(as.Spec.Mounts, &api.Mount{Type: api.MountBind, Source: bound, Target: "/orch-bind"})
	}
	t := f.start(s, as)
	require.NoError(f, t.Ready(f.Context(), false), "it has the port of the live server to itself")
	require.NoError(f, f.exec(t, "dial=127.0.0.1:7001", "write="+data+"/new"))
	require.FileExists(f, filepath.Join(s.Data(), "new"))
	require.ErrorContains(f, f.exec(t, "stat="+socket.Addr().String()), "no such file")
	require.Error(f, f.exec(t, "write="+bound+"/direct"))
	if os.Geteuid() == 0 {
		require.NoError(f, f.exec(t, "write=/orch-bind/new", "write=/orch-other/new"))
	}
	written, _ := os.ReadDir(bound)
	require.Empty(f, written)
	require.ErrorContains(f, t.Stop(f.Context()), "it exited with code 7; last output: ready | bye terminated")
}

func (f *fixture) explainsItsEnd() {
	s := f.open()
	defer s.Close()
	as := f.assignment("out=no row", "exit=3")
	require.Equal(f, Failure("it exited with code 3; last output: no row"), f.start(s, as).Wait(f.Context(), 0))

	as = f.assignment("deaf", "listen=127.0.0.1:7001", "wait")
	as.Spec.StopGrace = durationpb.New(0)
	t := f.start(s, as)
	require.NoError(f, t.Ready(f.Context(), true))
	require.ErrorAs(f, t.Wait(f.Context(), time.Millisecond), new(Failure))
	require.ErrorContains(f, t.Stop(f.Context()), "it was killed")
	err := t.Wait(f.Context(), 0)
	require.ErrorContains(f, err, "137")
	require.NotErrorAs(f, err, new(Failure), "a kill shows nothing about the data")
}

func (f *fixture) outlivesItsAgent() {
	t := f.start(f.open(), f.assignment("wait"))
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	w := worker.New(worker.Config{Runtimes: []worker.Runtime{f.runtime}, Logger: slog.Default()})
	go w.Run(ctx)
	require.Eventually(f, func() bool { // until the worker runs, and so sweeps
		w.Assign(&api.Assignments{Full: true})
		return !w.IsEmpty()
	}, time.Minute, time.Millisecond)
	require.Eventually(f, w.IsEmpty, time.Minute, time.Millisecond)
	require.NoError(f, t.checkRunning(ctx), "the worker leaves it alone")

	f.open()
	require.ErrorContains(f, t.checkRunning(ctx), "it was removed", "before its space is used again")

	f.start(f.open(), f.assignment("wait"))
	go New(f.cfg).Run(ctx)
	require.Eventually(f, f.isClean, time.Minute, 10*time.Millisecond)
}

func TestFilesOfOthersAreNoSpaces(t *testing.T) {
	dir := t.TempDir()
	left := filepath.Join(dir, follow.FileName("run"))
	require.NoError(t, os.MkdirAll(left+"/data", 0o700))
	require.NoError(t, os.MkdirAll(dir+"/thesis/chapters", 0o700))
	require.NoError(t, New(Config{Dir: dir}).tidy(t.Context()))
	require.NoDirExists(t, left)
	require.DirExists(t, dir+"/thesis/chapters")
}
