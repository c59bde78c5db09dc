package docker

import (
	"os"
	"os/exec"
	"testing"

	"orch/agent/runtime/proctree"
)

// TestKillScript runs the script on this host, which has sh, grep and kill.
func TestKillScript(t *testing.T) {
	mark := proctree.NewMark()
	cmd := exec.Command("sh", "-c", "sleep 1000 & echo started; sleep 1000; echo survived")
	cmd.Env = append(os.Environ(), mark)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer proctree.KillMarked(t.Context(), mark)
	started := make([]byte, len("started\n"))
	if _, err := out.Read(started); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.Command("sh", "-c", killScript, mark).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
	if left := proctree.Marked(mark); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
