package eval

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/builtins"
)

// Module is a file that was evaluated for its functions, such as a test. It needs no
// stack. Not safe for concurrent use.
type Module struct {
	e       *evaluation
	dir     string // folder of the root
	globals starlark.StringDict
	stuck   error // the error of a call that is still running
}

// OpenModule evaluates the file at o.Path, whose functions Call can then call. Close
// the module when done.
func OpenModule(ctx context.Context, o Options) (*Module, error) {
	e, err := newEvaluation(o)
	if err != nil {
		return nil, err
	}
	m := &Module{e: e}
	if d, ok := e.src.(*diskSource); ok {
		m.dir = d.root.Name()
	}
	err = m.run(ctx, func(thread *starlark.Thread) (err error) {
		m.globals, err = e.module(thread, e.root)
		return err
	})
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Close releases the folder that the module reads from.
func (m *Module) Close() error { return m.e.src.Close() }

// Functions returns the names of the module's functions with a prefix, sorted.
func (m *Module) Functions(prefix string) []string {
	var names []string
	for name, v := range m.globals {
		if _, ok := v.(*starlark.Function); ok && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Call calls a function of the module under the limits of an evaluation. Errors in
// the function are returned as *Error.
func (m *Module) Call(ctx context.Context, name string, args ...starlark.Value) error {
	if m.stuck != nil {
		return m.stuck
	}
	m.e.found = nil
	m.e.run.Problems = nil
	m.e.run.Spec = nil
	return m.run(ctx, func(thread *starlark.Thread) error {
		_, err := starlark.Call(thread, m.globals[name], args, nil)
		return err
	})
}

func (m *Module) run(ctx context.Context, do func(*starlark.Thread) error) error {
	e := m.e
	thread := &starlark.Thread{Name: e.root, Load: e.load}
	e.run.Attach(thread)
	ended, err := bounded(ctx, thread, e.options, e.root, func(evaluated func()) (bool, error) {
		err := do(thread)
		evaluated()
		found := e.found
		if err != nil && !isReported(err) {
			found = append(found, e.diagnose(err)...)
		}
		found = append(found, e.diagnostics(e.run.Problems, "error")...)
		if len(found) > 0 {
			return true, newError(e.read, found)
		}
		return true, nil
	})
	if !ended { // bounded has abandoned the goroutine, which still uses the evaluation
		err = stuckError{err}
		m.stuck = err
	}
	return err
}

// stuckError is the error of a call that is still running and can't be cancelled.
type stuckError struct{ error }

func (e stuckError) Unwrap() error { return e.error }

// IsStuck reports whether err is from a Module with a call that is still running and
// can't be cancelled. Use another process to continue without it.
func IsStuck(err error) bool {
	return errors.As(err, new(stuckError))
}

// Attempt calls a function and returns its errors as text, or "" if it succeeded.
// The errors don't count as errors of the module.
func (m *Module) Attempt(thread *starlark.Thread, fn starlark.Value) string {
	run := m.e.run
	before := len(run.Problems)
	_, err := starlark.Call(thread, fn, nil, nil)
	var all []string
	for _, p := range run.Problems[before:] {
		all = append(all, strings.TrimSpace(p.Message+" "+p.Hint))
	}
	run.Problems = run.Problems[:before]
	if err != nil && !isReported(err) {
		for _, d := range m.e.diagnose(err) {
			all = append(all, d.Message)
		}
	}
	return strings.Join(all, "\n")
}

// Read returns the places on disk of the files that the module has read, itself
// included.
func (m *Module) Read() []string {
	var paths []string
	for id := range m.e.read {
		if path := PathOf(m.dir, id); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// Failure is a failed call of Try.
type Failure struct {
	err      error
	problems []builtins.Problem
}

// ExceededLimit reports whether the call exceeded a limit, which ends the whole test.
func (f *Failure) ExceededLimit() bool {
	var eval *starlark.EvalError
	return errors.As(f.err, &eval) && strings.HasPrefix(eval.Msg, cancelledError)
}

// Try calls a function with keywords and returns its errors, or nil if it succeeded.
// The errors don't count as errors of the module until Fail is called.
func (m *Module) Try(thread *starlark.Thread, fn starlark.Value, kwargs []starlark.Tuple) *Failure {
	run := m.e.run
	before := len(run.Problems)
	_, err := starlark.Call(thread, fn, nil, kwargs)
	problems := slices.Clone(run.Problems[before:])
	run.Problems = run.Problems[:before]
	if err == nil && len(problems) == 0 {
		return nil
	}
	return &Failure{err, problems}
}

// TryQuietly is like Try, but drops what the function prints.
func (m *Module) TryQuietly(thread *starlark.Thread, fn starlark.Value, kwargs []starlark.Tuple) *Failure {
	run := m.e.run
	original := run.Print
	defer func() { run.Print = original }()
	run.Print = nil
	return m.Try(thread, fn, kwargs)
}

// Fail makes a failure an error of the module, with a note after its message. The
// caller must return the result from its builtin.
func (m *Module) Fail(f *Failure, note string) error {
	for _, p := range f.problems {
		p.Message += note
		m.e.run.Problems = append(m.e.run.Problems, p)
	}
	var eval *starlark.EvalError
	if f.err == nil || isReported(f.err) || !errors.As(f.err, &eval) {
		return builtins.ErrReported
	}
	message := strings.TrimPrefix(eval.Msg, cancelledError)
	if fail, ok := errors.AsType[builtins.ErrFail](f.err); ok {
		message = fail.Message
	}
	return &starlark.EvalError{Msg: message + note, CallStack: eval.CallStack}
}

// Path returns the path on disk of a path in the module, which is below the root.
func (m *Module) Path(written string) (string, error) {
	id, err := refer(m.e.root, written)
	if err != nil {
		return "", err
	}
	_, file := splitID(id)
	return filepath.Join(m.dir, filepath.FromSlash(file)), nil
}
