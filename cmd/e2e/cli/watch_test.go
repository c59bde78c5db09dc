package cli

import (
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// `orch test --watch` runs the tests that a change affects, until Ctrl-C.
func TestWatch(t *testing.T) {
	dir := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put("web.star", `stack("web", services = [service("web", image = "web", replicas = 1)])`)
	put("web_test.star", `
def test_size(t):
    t.eq(t.plan("web.star").service("web").replicas, 2)
`)
	put("other_test.star", "def test_other(t):\n    t.eq(1, 1)\n")
	cmd := e2e.Command(t, e2e.Orch(), "test", "--watch")
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "ORCH_HOME=" + dir}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	expect := func(patterns ...string) {
		t.Helper()
		for _, pattern := range patterns {
			want, seen := regexp.MustCompile(pattern), ""
			for {
				if !lines.Scan() {
					t.Fatalf("no line matches %s in\n%s", pattern, seen)
				}
				if seen += lines.Text() + "\n"; want.MatchString(lines.Text()) {
					break
				}
			}
		}
	}
	expect(`^FAIL web_test.star test_size`, `^1 passed, 1 failed$`, `^Waiting for changes`)
	put("web.star", `stack("web", services = [service("web", image = "web", replicas = 2)])`)
	expect(`^web.star changed: running 1 of 2 test files$`, `^1 passed, 0 failed$`, `^Waiting for changes`)
	put("new_test.star", "def test_new(t):\n    t.eq(1, 2)\n")
	expect(`^new_test.star changed: running 1 of 3 test files$`, `^0 passed, 1 failed$`, `^Waiting for changes`)
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("it ended with %v", err)
	}
}
