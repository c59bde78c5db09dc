package cli

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"orch/cmd/e2e"
)

// maxInitBytes limits what all package initializers allocate together. It is a little above what they need, and
// below the size at which the first garbage collection starts.
const maxInitBytes = 2400 << 10

// Every command, evaluation child and task supervisor runs all package initializers, and their time follows the bytes
// that they allocate.
func TestStartIsLean(t *testing.T) {
	cmd := e2e.Command(t, e2e.Orch(), "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := cmd.CombinedOutput()
	e2e.Must(t, err)
	lines := regexp.MustCompile(`(?m)^init (\S+) .* (\d+) bytes,`).FindAllStringSubmatch(string(out), -1)
	if len(lines) < 100 {
		t.Fatalf("the trace has only %d initializers:\n%s", len(lines), out)
	}
	size := func(line []string) int {
		n, err := strconv.Atoi(line[2])
		e2e.Must(t, err)
		return n
	}
	total := 0
	for _, line := range lines {
		total += size(line)
	}
	if total <= maxInitBytes {
		return
	}
	t.Errorf("initializers allocate %d KiB, more than %d: use lazyregexp or sync.OnceValue, or another library",
		total>>10, maxInitBytes>>10)
	slices.SortFunc(lines, func(a, b []string) int { return cmp.Compare(size(b), size(a)) })
	for _, line := range lines[:15] {
		t.Logf("%5d KiB  %s", size(line)>>10, line[1])
	}
}
