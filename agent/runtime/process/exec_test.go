package process_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"orch/agent/runtime/process"
	"orch/agent/task"
	"orch/engine/api"
)

// canceler is an output that cancels its command.
type canceler context.CancelFunc

func (cancel canceler) Write(p []byte) (int, error) {
	cancel()
	return len(p), nil
}

// A health check is canceled when its task stops, which may be after its command has ended and before the output has.
func TestExecCanceledWhileItsOutputIsRead(t *testing.T) {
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
	if _, err := rt.Start(t.Context(), tk); err != nil {
		t.Fatal(err)
	}
	defer rt.Remove(t.Context(), tk.ID)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// The child prints once the command is reaped.
	const script = `(while kill -0 $$ 2>/dev/null; do :; done; echo late; exec sleep 1000) &`
	out := canceler(cancel)
	_, err = rt.Exec(ctx, tk.ID, &task.Command{Argv: []string{"sh", "-c", script}, Stdout: &out, Stderr: &out})
	if ctx.Err() != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("the canceled command returned %v", err)
	}
}
