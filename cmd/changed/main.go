// Command changed is `make test-changed`. It finds the files that differ from a base, prints the tests outside CI that
// they call for, and runs them:
//
//	changed [-base main] [-dry-run] [-race PACKAGES] PACKAGE...
//
// The arguments are the packages that CI leaves out. Such a package runs if its tests import a changed one, directly or
// not. Tests that run the program import little of what they test, so they name it in comments instead:
//
//	//orch:covers agent/volume engine/backup/history*
//
// A pattern is one of path.Match, and a folder stands for everything in it. Above the package clause, the comment is
// about all tests of the package. Anywhere else, it is about those in its file. Each file also covers itself.
//
// It runs at the top of the checkout. It exits with 1 if tests have failed, and with 2 if it couldn't choose them.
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
	race := flag.String("race", "", "the `packages` that run with the race detector if they have changed")
	flag.Parse()

	calls, err := plan(os.Stdout, *base, flag.Args(), strings.Fields(*race))
	if err == nil && !*dryRun {
		err = runAll(os.Stdout, calls)
	}
	if errors.Is(err, errFailed) {
		os.Exit(1)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "test-changed:", err)
		os.Exit(2)
	}
}

// plan prints and returns the calls that the changes since base need.
func plan(out io.Writer, base string, outsideCI, racy []string) ([]call, error) {
	changes, err := changesSince(base)
	if err != nil {
		return nil, err
	}
	if len(changes) == 0 {
		fmt.Fprintf(out, "No file differs from %s. To include earlier commits, add a base like BASE=HEAD~1.\n", base)
		return nil, nil
	}
	suites, err := loadSuites(outsideCI)
	if err != nil {
		return nil, err
	}
	racyFolders, err := listFolders(racy...)
	if err != nil {
		return nil, err
	}
	calls := choose(suites, racyFolders, changes)
	if len(calls) == 0 {
		fmt.Fprintf(out, "The changes since %s call for no tests besides .ci/run.\n", base)
		return nil, nil
	}

	fmt.Fprintf(out, "Besides .ci/run, the changes since %s call for these tests:\n\n", base)
	for _, c := range calls {
		fmt.Fprintf(out, "%s\n    %s\n", c, c.reason())
	}
	return calls, nil
}

// runAll makes all calls, even after one has failed, and repeats their results below their long output.
func runAll(out io.Writer, calls []call) error {
	var results strings.Builder
	var verdict error
	for _, c := range calls {
		fmt.Fprintf(out, "\n%s\n", c)
		// Empty values are passed too, so that a RUN from the caller's environment can't narrow a whole package.
		cmd := exec.Command("make", append([]string{"--no-print-directory", "test"}, c.variables()...)...)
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
