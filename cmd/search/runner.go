package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// runner builds and runs test binaries.
type runner struct {
	bin     string // their folder
	timeout time.Duration
}

// result is the outcome of one run.
type result struct {
	property *property
	seed     string
	took     time.Duration
	output   string
	err      error
}

func (r runner) binary(p *property) string { return filepath.Join(r.bin, p.pkg.ImportPath+".test") }

// build compiles the tests of a property's package, unless it has done so before.
func (r runner) build(p *property) error {
	if _, err := os.Stat(r.binary(p)); err == nil {
		return nil
	}
	out, err := exec.Command("go", "test", "-vet=off", "-c", "-o", r.binary(p), p.pkg.ImportPath).CombinedOutput()
	if err != nil {
		return fmt.Errorf("cannot build the tests of %s: %w\n%s", p.pkg.ImportPath, err, out)
	}
	return nil
}

// caseSeed finds the seed with which rapid starts at the failing case. It doesn't match what rapid prints for a case
// that passes on its own.
var caseSeed = regexp.MustCompile(`To reproduce, specify .* -rapid\.seed=(\d+)`)

// try runs a property with a fresh seed. It leaves the shrinking of a failure to the command that repeats it.
func (r runner) try(ctx context.Context, p *property) result {
	ctx, cancel := context.WithTimeout(ctx, r.timeout+time.Minute) // -test.timeout doesn't cover TestMain
	defer cancel()
	seed, began := fmt.Sprint(1+rand.Uint64N(math.MaxInt64)), time.Now()
	cmd := exec.CommandContext(ctx, r.binary(p), "-test.run=^"+p.name+"$", "-test.v", "-test.paniconexit0",
		"-test.timeout="+r.timeout.String())
	cmd.Dir = p.pkg.Dir
	cmd.Env = append(cmd.Environ(), "RAPID_SEED="+seed, "RAPID_NOFAILFILE=1", "RAPID_SHRINKTIME=0s")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not look like a failure
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	if m := caseSeed.FindSubmatch(out); m != nil {
		seed = string(m[1])
	}
	return result{property: p, seed: seed, took: time.Since(began), output: string(out), err: err}
}

func (r result) isSkipped() bool { return strings.Contains(r.output, "--- SKIP: "+r.property.name+" ") }

// command returns the shell command that repeats a run.
func (r runner) command(of result) string {
	command := fmt.Sprintf("RAPID_SEED=%s RAPID_NOFAILFILE=1 go test -vet=off -count=1 %s -run '^%s$'",
		of.seed, of.property.pkg.ImportPath, of.property.name)
	if r.timeout != defaultTimeout {
		command += " -timeout " + r.timeout.String()
	}
	return command
}
