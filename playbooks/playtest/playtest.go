// Package playtest runs the tests of playbooks: functions test_*(t) in files
// *_test.star. The functions of t are defined by the tables that `orch doc t` prints:
// eq, ne, true, contains and fails check values, plan evaluates a playbook, and
// simulate simulates its release with engine/simulate. A test ends at its first
// failure. Run runs tests one after the other, each with the limits of an evaluation,
// except for a longer time limit.
//
// Each file has a function of t with its table (plan, simulate), reads arguments of
// simulate (nodes, scenario, kill, scaling), or makes its result (simulation).
package playtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/playbooks/eval"
)

// Options of a run. The zero value runs all tests.
type Options struct {
	Match func(test string) bool // which tests to run, by name; nil: all
	// Program is passed to all evaluations.
	Program eval.Program
	// Cover records the coverage of strategies in simulations; may be nil.
	Cover *eval.Coverage
	// Seed determines the cases of t.for_all; 0: 1.
	Seed uint64
	// Only restricts the run to some of the files; nil: all.
	Only []string
	// Read is called after each file with the absolute paths of the files that its tests
	// depend on, the file itself included; may be nil.
	Read func(file string, paths []string)
	// MaxTime is how long a test may take; 0: DefaultMaxTime.
	MaxTime time.Duration
	// After skips all tests up to this one, which ended an earlier run.
	After Place
	// Next is called before each file and each test; may be nil.
	Next func(Place)
}

// Place is a test, or the evaluation of a file if Test is "".
type Place struct {
	File string `json:"file"`
	Test string `json:"test,omitempty"`
}

// DefaultMaxTime is longer than for an evaluation, as a test may simulate many
// releases.
const DefaultMaxTime = time.Minute

// Result is the result of a test, or, without Test, of a file that can't be evaluated.
type Result struct {
	File    string        `json:"file"`
	Test    string        `json:"test,omitempty"`
	Elapsed time.Duration `json:"elapsed_ns"`
	Output  []string      `json:"output,omitempty"` // lines that it printed
	Err     error         `json:"-"`                // nil if it passed; else mostly a *eval.Error
	Failure string        `json:"failure,omitempty"`
	// Stuck is set if the test is still running and can't be cancelled, so that other
	// tests need another process.
	Stuck bool `json:"stuck,omitempty"`
}

// OK reports whether the test passed.
func (r Result) OK() bool { return r.Err == nil }

// Run runs the tests in files and below folders, without vendor, testdata and hidden
// folders, and passes each result to report at once. Failed tests don't result in an
// error, but a failure to find tests does.
func Run(ctx context.Context, paths []string, o Options, report func(Result)) error {
	files, err := eval.Files(paths, "_test.star")
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("there are no *_test.star files in %s", strings.Join(paths, ", "))
	}
	if o.Only != nil {
		files = slices.DeleteFunc(files, func(f string) bool { return !slices.Contains(o.Only, f) })
	}
	o.MaxTime = cmp.Or(o.MaxTime, DefaultMaxTime)
	strategies := &eval.Strategies{Cover: o.Cover}
	if i := slices.Index(files, o.After.File); i >= 0 {
		files = files[i:]
		if o.After.Test == "" {
			files = files[1:]
		}
	}
	for _, file := range files {
		if err := ctx.Err(); err != nil {
			return err
		}
		runFile(ctx, file, o, strategies, report)
	}
	return nil
}

func runFile(ctx context.Context, file string, o Options, strategies *eval.Strategies, report func(Result)) {
	var output []string
	o.next(Place{File: file})
	started := time.Now()
	m, err := eval.OpenModule(ctx, eval.Options{Path: file, Program: o.Program,
		MaxTime: o.MaxTime, Print: func(pos, text string) { output = append(output, pos+": "+text) }})
	if err != nil {
		o.read(file, map[string]bool{})
		report(Result{
			File: file, Elapsed: time.Since(started), Output: output,
			Err: err, Failure: err.Error(), Stuck: eval.IsStuck(err),
		})
		return
	}
	defer m.Close()
	read := map[string]bool{}
	names := m.Functions("test_")
	if len(names) == 0 {
		err := errors.New("it has no functions test_*")
		report(Result{File: file, Err: err, Failure: err.Error()})
	}
	for _, name := range names {
		isSelected := o.Match == nil || o.Match(name)
		hasRunBefore := file == o.After.File && name <= o.After.Test // the names are sorted
		if !isSelected || hasRunBefore {
			continue
		}
		output = nil
		o.next(Place{file, name})
		started := time.Now()
		r := Result{File: file, Test: name}
		r.Err = m.Call(ctx, name, newT(&tester{ctx, m, o, strategies, read}))
		if r.Err != nil {
			r.Failure = r.Err.Error()
		}
		r.Elapsed = time.Since(started)
		r.Output = output
		r.Stuck = eval.IsStuck(r.Err)
		report(r)
	}
	for _, path := range m.Read() {
		read[path] = true
	}
	o.read(file, read)
}

func (o Options) read(file string, paths map[string]bool) {
	if o.Read == nil {
		return
	}
	if abs, err := filepath.Abs(file); err == nil {
		paths[abs] = true
	}
	o.Read(file, slices.Sorted(maps.Keys(paths)))
}

func (o Options) next(p Place) {
	if o.Next != nil {
		o.Next(p)
	}
}
