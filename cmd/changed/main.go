// Command changed is `make test-changed`. It finds the files that differ from a base, prints the tests outside CI that
// they call for, and runs them:
//
//	changed [-base main] [-dry-run]
//
// It runs at the top of the checkout, and takes the mapping from .ci/parts.yaml. It exits with 1 if tests have failed,
// and with 2 if it couldn't choose them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

var errFailed = errors.New("some tests have failed")

func main() {
	base := flag.String("base", "main", "the branch or `commit` from which the change started")
	dryRun := flag.Bool("dry-run", false, "print the tests without running them")
	flag.Parse()

	parts, err := plan(os.Stdout, *base)
	if err == nil && !*dryRun {
		err = runAll(os.Stdout, merge(parts))
	}
	if errors.Is(err, errFailed) {
		os.Exit(1)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "test-changed:", err)
		os.Exit(2)
	}
}

// plan prints and returns the parts that the changes since base call for.
func plan(out io.Writer, base string) ([]choice, error) {
	parts, err := readParts()
	if err != nil {
		return nil, err
	}
	changes, err := changesSince(base)
	if err != nil {
		return nil, err
	}
	if len(changes) == 0 {
		fmt.Fprintf(out, "No file differs from %s. To include earlier commits, add a base like BASE=HEAD~1.\n", base)
		return nil, nil
	}
	chosen := choose(parts, changes)
	if len(chosen) == 0 {
		fmt.Fprintf(out, "The changes since %s call for no tests besides .ci/run.\n", base)
		return nil, nil
	}

	fmt.Fprintf(out, "Besides .ci/run, the changes since %s call for these tests:\n\n", base)
	var total time.Duration
	for _, c := range chosen {
		total += c.Time
		fmt.Fprintf(out, "%8s  %s\n", minutes(c.Time), c.call)
		fmt.Fprintf(out, "%8s  %s\n", "", strings.TrimSpace(c.reason()+" "+c.Note))
	}
	fmt.Fprintf(out, "%8s  in all\n", minutes(total))
	return chosen, nil
}

// runAll makes all calls, even after one has failed, and repeats their results below their long output.
func runAll(out io.Writer, calls []call) error {
	var results strings.Builder
	var verdict error
	for _, c := range calls {
		fmt.Fprintf(out, "\n%s\n", c)
		// RUN is passed even if it is empty, so that one from the caller's environment can't narrow a whole target.
		cmd := exec.Command("make", "--no-print-directory", c.Target, "RUN="+c.pattern())
		cmd.Stdout = out
		cmd.Stderr = out
		began := time.Now()
		result := "passed"
		if err := cmd.Run(); err != nil {
			result = fmt.Sprintf("FAILED (%v)", err)
			verdict = errFailed
		}
		fmt.Fprintf(&results, "%s %s after %s\n", c, result, time.Since(began).Round(time.Second))
	}
	fmt.Fprint(out, results.String())
	return verdict
}

func minutes(d time.Duration) string {
	return fmt.Sprintf("%.0f min", max(d.Minutes(), 1))
}
