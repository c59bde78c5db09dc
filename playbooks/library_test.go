package playbooks

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"testing"

	"orch/internal/testneed"
)

// Any change to the context, even to a comment, builds another image, which restarts every database with three
// instances at its next deployment. If that is worth it, say so in docs/upgrading.md.
func TestLibraryImageStays(t *testing.T) {
	const want = "a9b3e7462e36e8c3"
	if got := fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, LibraryFolder("postgres/image")))); got != want {
		t.Errorf("the hash of lib/postgres/image is %s instead of %s", got, want)
	}
}

func TestPostgresGenerations(t *testing.T) {
	testneed.Programs(t, "python3")
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-m", "unittest", "generation_test")
	cmd.Dir = "lib/postgres"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
