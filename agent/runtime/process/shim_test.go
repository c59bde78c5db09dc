package process_test

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"orch/agent/runtime/process"
	"orch/agent/task"
	"orch/engine/api"
)

// TestShimKilled kills the shim: the command keeps running, is found and can be
// stopped; only its exit code is unknown.
func TestShimKilled(t *testing.T) {
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(secrets)
	rt, err := process.New(process.Config{Cluster: secrets, Dir: t.TempDir(), SecretsDir: secrets})
	if err != nil {
		t.Fatal(err)
	}
	tk := &task.Task{ID: "s/web.1#1", Stack: "s", Spec: &api.TaskSpec{Command: []string{"sleep", "1000"}}}
	o, err := rt.Start(t.Context(), tk)
	if err != nil {
		t.Fatal(err)
	}
	defer rt.Remove(t.Context(), tk.ID)
	stat, err := os.ReadFile("/proc/" + o.RuntimeID + "/stat")
	if err != nil {
		t.Fatal(err)
	}
	shim, err := strconv.Atoi(strings.Fields(string(stat))[3]) // the parent
	if err != nil {
		t.Fatal(err)
	}
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(shim) + "/status")
	for line := range strings.Lines(string(status)) {
		if strings.HasPrefix(line, "VmRSS") || strings.HasPrefix(line, "RssAnon") {
			t.Log("shim ", strings.TrimSpace(line))
		}
	}
	if err := syscall.Kill(shim, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if o, err := rt.Inspect(t.Context(), tk.ID); err != nil || o.Phase != task.Running {
		t.Fatalf("%+v, %v", o, err)
	}
	if err := rt.Stop(t.Context(), tk); err != nil {
		t.Fatal(err)
	}
	o, err = rt.Wait(t.Context(), tk.ID)
	if err != nil || o.Phase != task.Exited || o.ExitCode != -1 {
		t.Errorf("%+v, %v", o, err)
	}
}
