package playbooks

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"testing"

	"orch/internal/testneed"
)

// Any change to a context, even to a comment, builds another image, which restarts every database that uses it at its
// next deployment. If that is worth it, say so in docs/upgrading.md.
func TestLibraryImageStays(t *testing.T) {
	for folder, want := range map[string]string{
		"postgres/image":    "a9b3e7462e36e8c3",
		"postgres/extended": "eb398a5c2d03fe29",
	} {
		if got := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, LibraryFolder(folder)))); got != want {
			t.Errorf("the hash of lib/%s is %s instead of %s", folder, got, want)
		}
	}
}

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
