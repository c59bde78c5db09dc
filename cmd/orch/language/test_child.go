package language

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/playbooks/playtest"
)

// testRecord is a line of JSON that a child process writes while it runs tests. One of its fields is set.
type testRecord struct {
	Next   *playtest.Place  `json:"next,omitempty"`
	Result *playtest.Result `json:"result,omitempty"`
	Reads  *testReads       `json:"reads,omitempty"`
	End    *testEnd         `json:"end,omitempty"`
}

// testReads are the files that the tests of a file depend on.
type testReads struct {
	File  string   `json:"file"`
	Paths []string `json:"paths"` // absolute, sorted
}

// testEnd is the last record of a child that has run all its tests.
type testEnd struct {
	Covered *testCoverage `json:"covered"` // if --cover is set
	Err     string        `json:"err"`     // tests could not be found
}

// Hidden flags of child processes.
const (
	afterFlag = "after" // the last test of the child before: TEST@FILE
	onlyFlag  = "only"  // a file to run, as found in the paths; repeated
)

// runHere runs tests in this process and writes testRecords. It exits after a test that can't be stopped.
func (f *testFlags) runHere(cmd *cobra.Command, paths []string, o playtest.Options) error {
	o.After.Test, o.After.File, _ = strings.Cut(f.after, "@")
	out := json.NewEncoder(os.Stdout)
	o.Next = func(p playtest.Place) { _ = out.Encode(testRecord{Next: &p}) } // fails only if the parent is gone
	if f.watch {
		o.Read = func(file string, paths []string) { _ = out.Encode(testRecord{Reads: &testReads{file, paths}}) }
	}
	err := playtest.Run(cmd.Context(), paths, o, func(r playtest.Result) {
		_ = out.Encode(testRecord{Result: &r})
		if r.Stuck {
			os.Exit(0)
		}
	})
	end := &testEnd{}
	if err != nil {
		end.Err = err.Error()
	}
	if o.Cover != nil {
		end.Covered = &testCoverage{Files: o.Cover.Files()}
		if f.coverHTML != "" {
			end.Covered.Sources = o.Cover.Sources()
		}
	}
	return out.Encode(testRecord{End: end})
}

// testInChildren runs the tests of this command in a child process. If a test exceeds the limits of that process, the
// remaining tests run in another one, and covered is nil. only and watch are those of testFlags.run.
func testInChildren(
	ctx context.Context, report *testReporters, only []string, watch *testWatch,
) (covered *testCoverage, err error) {
	after := playtest.Place{}
	for {
		last, err := testInChild(ctx, after, report, only, watch)
		switch {
		case last.End != nil && last.End.Err != "":
			return nil, playbookError(errors.New(last.End.Err))
		case last.End != nil && after.File == "": // the first child has run all tests
			return last.End.Covered, nil
		case last.End != nil: // the coverage of the earlier children was lost with them
			return nil, nil
		case ctx.Err() != nil, last.Next == nil && last.Result == nil: // another child would get no further
			return nil, cmp.Or(err, errors.New("the tests ended without a result"))
		case last.Result != nil: // the child has exited after a test, as it does if it can't stop one
			after = playtest.Place{File: last.Result.File, Test: last.Result.Test}
		default: // the child has died during a test, for example at its memory limit
			after = *last.Next
		}
	}
}

// testInChild runs the tests that follow after in a child process. It returns the child's last record.
func testInChild(
	ctx context.Context, after playtest.Place, report *testReporters, only []string, watch *testWatch,
) (last testRecord, err error) {
	out, in := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		args := []string{"--" + afterFlag + "=" + after.Test + "@" + after.File}
		for _, file := range only {
			args = append(args, "--"+onlyFlag+"="+file)
		}
		args = append(args, os.Args[1:]...)
		err := runInChild(ctx, "", args, in)
		in.Close()
		ended <- err
	}()
	started := time.Now()
	records := json.NewDecoder(out)
	for {
		var r testRecord
		if records.Decode(&r) != nil {
			break
		}
		if r.Reads != nil {
			if watch != nil {
				watch.reads[r.Reads.File] = r.Reads.Paths
			}
			continue // this must not become the last record, which says where the next child starts
		}
		last = r
		if r.Next != nil {
			started = time.Now()
			report.start(*r.Next)
		}
		if r.Result != nil {
			if r.Result.Failure != "" {
				r.Result.Err = errors.New(r.Result.Failure)
			}
			report.result(*r.Result)
		}
	}
	out.Close()
	err = <-ended
	// A child that dies during a test can't report that test's failure itself.
	if last.Next != nil && err != nil && ctx.Err() == nil {
		report.result(playtest.Result{
			File: last.Next.File, Test: last.Next.Test, Elapsed: time.Since(started), Err: err, Failure: err.Error(),
		})
	}
	return last, err
}
