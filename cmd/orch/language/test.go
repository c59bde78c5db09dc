package language

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
	"orch/playbooks/playtest"
)

// testFlags are the flags of `orch test`.
type testFlags struct {
	match, output, junit, coverHTML string
	verbose, cover, coverOwn, watch bool
	coverMin                        float64
	seed                            uint64

	after string   // for child processes: the last test of the one before
	only  []string // for child processes: run only these files; nil: all
}

func testCommand() *cobra.Command {
	f := &testFlags{}
	cmd := &cobra.Command{
		Use: "test [PATH...]", Short: "Run the tests of playbooks (*_test.star)",
		Long: `Run the functions test_*(t) of the given *_test.star files, or of all such files
under the given folders (default: the current one). t.plan(path, params = {})
evaluates a playbook; t.simulate(path, ...) deploys it on a simulated cluster in
milliseconds, with any failures you choose; t.for_all(fn, ...) repeats a check
with many generated values; t.eq, ne, true, contains and fails compare the
results. See ` + "`orch doc t`" + `. Exits with 1 if a test fails.

--watch reruns the affected tests whenever a file changes, until Ctrl-C.

--cover lists the lines of strategies that no simulation reached: the functions
that rollout(strategy = ...) names and the functions that they call, in your
files and in the library. --cover-html writes a page with their sources, where
these lines are marked. --cover-min counts the library's lines as reached, so
that an upgrade of orch can't fail your tests. --cover-own leaves out the
library and packages.

-o json writes the events of ` + "`go test -json`" + `, one per line, with the test file
in place of the Go package. The line with a test's result also has file, test,
elapsed_ns and, if it failed, failure. With --cover, the last line is {"cover":
...}.`,
		Example: `  orch test
  orch test playbooks/ --run canary -v
  orch test --watch
  orch test --junit report.xml --cover-html coverage.html
  orch test --cover-own --cover-min 80`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{"."}
			}
			o, err := f.options()
			if err != nil {
				return err
			}
			switch {
			case InChild:
				return f.runHere(cmd, args, o)
			case f.watch:
				return f.watchTests(cmd, args)
			}
			problem, err := f.run(cmd, nil, nil)
			if err != nil {
				return err
			}
			return problem
		},
	}
	cmd.Flags().StringVar(&f.match, "run", "", "only tests whose name matches this regular `expression`")
	cmd.Flags().BoolVarP(&f.verbose, "verbose", "v", false, "show passing tests and what tests print")
	cmd.Flags().BoolVar(&f.watch, "watch", false, "run the tests that a change affects, until Ctrl-C")
	cmd.Flags().StringVar(&f.junit, "junit", "", "also write a JUnit XML report to this `file`")
	cmd.Flags().BoolVar(&f.cover, "cover", false, "show which lines of strategies no simulation reached")
	cmd.Flags().BoolVar(&f.coverOwn, "cover-own", false, "like --cover, but show and judge only your own files")
	cmd.Flags().StringVar(&f.coverHTML, "cover-html", "", "write a web page with the sources to this `file`")
	cmd.Flags().Float64Var(&f.coverMin, "cover-min", 0,
		"like --cover, and exit with 1 if less than this `percentage` of the lines was reached")
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "seed `number` for the values that t.for_all generates")
	cmd.Flags().StringVar(&f.after, afterFlag, "", "start after this test")
	cmd.Flags().StringArrayVar(&f.only, onlyFlag, nil, "run only this file")
	_, _ = cmd.Flags().MarkHidden(afterFlag), cmd.Flags().MarkHidden(onlyFlag) // fails only for unknown flags
	cli.OutputFlag(cmd, &f.output)
	return cmd
}

// options checks the flags and returns the options of the run.
func (f *testFlags) options() (playtest.Options, error) {
	o := playtest.Options{Program: Program(), Seed: f.seed, Only: f.only}
	if f.match != "" {
		re, err := regexp.Compile(f.match)
		if err != nil {
			return o, cli.Exit(2, "orch: --run: "+err.Error())
		}
		o.Match = re.MatchString
	}
	if f.coverMin < 0 || f.coverMin > 100 {
		return o, cli.Exit(2, "orch: --cover-min is a percentage, 0 to 100")
	}
	if f.covers() {
		o.Cover = &eval.Coverage{}
	}
	return o, nil
}

// covers reports whether any flag needs coverage to be measured.
func (f *testFlags) covers() bool {
	return f.cover || f.coverOwn || f.coverMin > 0 || f.coverHTML != ""
}

// run runs the tests once and prints their results. problem has the exit code if a test failed or too little was
// covered, and nil if all is well. only restricts the run to some files, unless it is nil; watch notes what they
// depend on, and may be nil.
func (f *testFlags) run(cmd *cobra.Command, only []string, watch *testWatch) (problem, err error) {
	r, err := newTestReporters(cmd, f.output, f.verbose, f.junit)
	if err != nil {
		return nil, cli.Exit(2, "orch: --junit: "+err.Error())
	}
	if watch != nil {
		r.all = append(r.all, watch)
	}
	var page *os.File
	if f.coverHTML != "" {
		if page, err = createReport(f.coverHTML); err != nil {
			return nil, cli.Exit(2, "orch: --cover-html: "+err.Error())
		}
		defer page.Close()
	}
	covered, err := testInChildren(cmd.Context(), r, only, watch)
	if err != nil {
		return nil, err
	}
	if err := r.end(); err != nil {
		return nil, err
	}
	coverProblem := ""
	switch {
	case f.covers() && covered == nil:
		coverProblem = "orch: no coverage: a test exceeded the limits of its process"
	case f.covers():
		if f.coverOwn {
			covered.keepOwn()
		}
		coverProblem = printCoverage(cmd, covered.Files, f.output, f.coverMin)
		if page != nil {
			if err := writeCoverage(page, covered.Sources); err != nil {
				return nil, err
			}
		}
	}
	if f.match != "" && r.passed+r.failed == 0 {
		return cli.Exit(1, fmt.Sprintf("orch: no test's name matches --run %q", f.match)), nil
	}
	if r.failed > 0 || coverProblem != "" {
		return cli.Exit(1, coverProblem), nil
	}
	return nil, nil
}

// newTestReporters returns the reporters that the flags ask for.
func newTestReporters(cmd *cobra.Command, output string, verbose bool, junit string) (*testReporters, error) {
	r := &testReporters{}
	if output == "json" {
		r.all = append(r.all, newEventReport(cmd.OutOrStdout()))
	} else {
		r.all = append(r.all, &textReport{out: cmd.OutOrStdout(), verbose: verbose, counts: r})
	}
	if junit != "" {
		j, err := newJUnitReport(junit)
		if err != nil {
			return nil, err
		}
		r.all = append(r.all, j)
	}
	return r, nil
}
