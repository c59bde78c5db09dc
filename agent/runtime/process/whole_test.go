package process_test

import (
	"os"
	"path/filepath"
	"testing"

	"orch/agent/runtime/process"
	"orch/agent/runtime/runtimetest"
	"orch/agent/worker"
	"orch/internal/testneed"
)

func TestWholeOutput(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(secrets) })
	cluster := filepath.Base(secrets)
	runtimetest.RunWhole(t, runtimetest.Fixture{
		Cluster: cluster, Prog: runtimetest.Build(t),
		New: func(t *testing.T) worker.Runtime {
			rt, err := process.New(process.Config{Cluster: cluster, Dir: dir, SecretsDir: secrets})
			if err != nil {
				t.Fatal(err)
			}
			return rt
		},
	})
}
