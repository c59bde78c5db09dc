// Package e2e is the harness of the tests that run the program as an operator does: on one host (Local), and on hosts
// of their own (World). Only tests may import it. They are in the folders below, by what they need.
package e2e

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
)

// Root is the path from the tests' folders to the module's.
const Root = "../../.."

// bin is the folder of the program under test. It is the real one, as it starts itself as a child (sandbox, supervisor,
// daemon).
var bin string

// Main runs a package's tests and returns the exit code. It builds orch, unless $ORCH_TEST_BIN names a folder that has
// it, so that the Makefile builds it once for all packages.
func Main(m *testing.M) int {
	return MainParallel(m, 3*runtime.GOMAXPROCS(0)) // the tests wait for real programs more than they compute
}

// MainParallel is like Main, and sets how many parallel tests run at a time unless -parallel is given.
func MainParallel(m *testing.M, parallel int) int {
	var err error
	if bin = os.Getenv("ORCH_TEST_BIN"); bin != "" {
		_, err = os.Stat(filepath.Join(bin, "orch"))
	} else if bin, err = os.MkdirTemp("", "orch-test"); err == nil {
		defer os.RemoveAll(bin)
		err = build(filepath.Join(bin, "orch"), "CGO_ENABLED=0")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot build orch:", err)
		return 1
	}
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
	return m.Run()
}

func build(to, env string, flags ...string) error {
	cmd := exec.Command("go", append(append([]string{"build", "-o", to}, flags...), "orch/cmd/orch")...)
	cmd.Env = append(os.Environ(), env)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// Orch returns the path of the program under test.
func Orch() string {
	readSources()
	return filepath.Join(bin, "orch")
}

// readSources lists all sources, since Go repeats a cached test only if a file or folder that it has read changes.
var readSources = sync.OnceFunc(func() {
	for _, top := range []string{"agent", "builtins", "cmd", "engine", "internal", "playbooks"} {
		// A folder that can't be read holds nothing that the program was built from.
		_ = filepath.WalkDir(filepath.Join(Root, top), func(string, fs.DirEntry, error) error { return nil })
	}
})
