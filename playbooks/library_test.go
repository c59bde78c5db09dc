package playbooks

import (
	"bytes"
	"os/exec"
	"testing"

	"orch/internal/testneed"
)

// One build can't be based on another, so the image with extensions repeats the steps of the plain one.
func TestPostgresImagesHaveTheSamePatroni(t *testing.T) {
	_, steps, _ := bytes.Cut(LibraryFolder("postgres/image")["Dockerfile"], []byte("FROM $BASE\n"))
	if len(steps) == 0 || !bytes.HasSuffix(LibraryFolder("postgres/extended")["Dockerfile"], steps) {
		t.Error("lib/postgres/extended/Dockerfile doesn't end with the steps of lib/postgres/image/Dockerfile")
	}
}

func TestPostgresDecisions(t *testing.T) {
	testneed.Programs(t, "python3")
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-m", "unittest", "discover", "-p", "*_test.py")
	cmd.Dir = "lib/postgres"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
