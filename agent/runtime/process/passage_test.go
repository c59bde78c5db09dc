package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/testneed"
)

// orch's data folder is private. A task of another user reaches its own folders in it, and nothing else.
func TestAnotherUserInAPrivateDataFolder(t *testing.T) {
	testneed.Root(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data := t.TempDir()
	must(os.Chmod(data, 0o700))
	other := filepath.Join(data, "other")
	must(os.WriteFile(other, nil, 0o644))
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	must(err)
	defer os.RemoveAll(secrets)
	r, err := New(Config{Cluster: filepath.Base(secrets), Dir: filepath.Join(data, "process"), SecretsDir: secrets})
	must(err)

	web := &task.Task{ID: "s/web.1#1", Stack: "s", Volumes: []*api.VolumeSpec{{Name: "data"}}, Spec: &api.TaskSpec{
		Command: []string{"tail", "-f", "/dev/null"}, User: "65534:65534",
		Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/mnt"}},
	}}
	defer func() { must(r.Remove(t.Context(), web.ID)) }()
	_, err = r.Start(t.Context(), web)
	must(err)
	defer func() { must(r.Stop(t.Context(), web)) }()

	var out strings.Builder
	script := `touch "$PWD/work" "$ORCH_MOUNT_DATA/kept"; test -e /mnt/kept; test ! -e "$0"`
	code, err := r.Exec(t.Context(), web.ID,
		&task.Command{Argv: []string{"sh", "-exc", script, other}, Stdout: &out, Stderr: &out})
	if err != nil || code != 0 {
		t.Fatalf("exit code %d, %v:\n%s", code, err, &out)
	}
	for _, path := range []string{r.dir(web.ID) + "/work/work", r.volumeFolder("s/data", 0) + "/kept", other} {
		_, err := os.Stat(path)
		must(err)
	}
}
