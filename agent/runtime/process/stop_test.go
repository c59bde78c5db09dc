package process_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/runtime/process"
	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/engine/api"
)

// stopScript runs a start script until its program writes to the pipe "up", stops it, and returns its folder.
func stopScript(t *testing.T, script, program, signal string, grace time.Duration, hasShim bool) string {
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "up"), 0o600))
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "never"), 0o600))
	program += "\nexec 3<>never; echo >up; read _ <&3"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "program"), []byte(program), 0o600))
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	require.NoError(t, err)
	defer os.RemoveAll(secrets)
	rt, err := process.New(process.Config{Cluster: filepath.Base(secrets), Dir: t.TempDir(), SecretsDir: secrets})
	require.NoError(t, err)
	tk := &task.Task{ID: "s/web.1#1", Stack: "s", Spec: &api.TaskSpec{
		Command: []string{"sh", "-c", script}, Workdir: dir, StopSignal: signal, StopGrace: durationpb.New(grace),
	}}
	o, err := rt.Start(t.Context(), tk)
	require.NoError(t, err)
	defer rt.Remove(t.Context(), tk.ID)
	_, err = os.ReadFile(filepath.Join(dir, "up"))
	require.NoError(t, err)
	if !hasShim {
		require.NoError(t, proctree.Kill(t.Context(), func() []int { return alive(o.Processes.Reaper) }))
	}
	behind := proctree.Descendants(o.Processes.PID)
	require.NoError(t, rt.Stop(t.Context(), tk))
	require.Empty(t, alive(behind...))
	o, err = rt.Inspect(t.Context(), tk.ID)
	require.NoError(t, err)
	require.Equal(t, hasShim && grace < time.Hour, o.OutlastedGrace)
	return dir
}

func alive(pids ...int) (all []int) {
	for _, pid := range pids {
		if s, ok := proctree.Read(pid); ok && !s.Ended() {
			all = append(all, pid)
		}
	}
	return all
}

func TestAProgramBehindAStartScriptGetsItsGrace(t *testing.T) {
	const works = `trap 'for _ in $(seq 200); do env true; done; touch saved; exit' TERM
echo >up; while :; do :; done`
	for _, hasShim := range []bool{true, false} {
		dir := stopScript(t, "sh program; true", works, "SIGTERM", time.Hour, hasShim)
		require.FileExists(t, filepath.Join(dir, "saved"))
		stopScript(t, "sh program; true", "trap '' TERM", "SIGTERM", time.Millisecond, hasShim)
	}
}

func TestAStopDoesNotWaitForWhatItsSignalCannotReach(t *testing.T) {
	stopScript(t, "setsid sh program & wait", "", "SIGTERM", time.Hour, true)
	stopScript(t, "trap exit INT; sh program & while :; do :; done", "", "SIGINT", time.Hour, true)
}
