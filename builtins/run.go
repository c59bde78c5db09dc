package builtins

import (
	"errors"
	"fmt"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/engine/api"
)

// MaxProblems is how many errors a run collects before it gives up.
const MaxProblems = 50

// ErrTooMany ends a run that has collected MaxProblems errors.
var ErrTooMany = errors.New("too many errors")

// Run is one evaluation of one playbook. The zero value evaluates a playbook
// that has neither files nor params.
type Run struct {
	// Root is the file name of the root playbook, the only one that may call param().
	Root string
	// ReadFile returns a file of the bundle; path is as written in the module from.
	ReadFile func(from, path string) ([]byte, error)
	// ListFiles returns the paths of the files below a folder of the bundle, from there, except those in skip.
	ListFiles func(from, dir string, skip []string) ([]string, error)
	// CheckPackage returns an error unless a package's folder has exactly the files that are pinned, as a build may
	// read any of them. It is nil where there are no folders, as on an engine.
	CheckPackage func(name string) error
	// Compose evaluates the playbook that a Compose file stands for, and returns its globals.
	Compose func(thread *starlark.Thread, from, path string) (starlark.StringDict, error)
	// Composed has the file names of such playbooks, which may call param(), too.
	Composed map[string]bool
	// IsRootImported reports whether the root playbook was made from a Compose file, too. It may be nil.
	IsRootImported func() bool
	// Params are the values set from outside. Strings are converted to the param's
	// type.
	Params map[string]starlark.Value
	// ParamPlaces are the places in files that set Params, as FILE or FILE:LINE;
	// others were set by --set.
	ParamPlaces map[string]string
	// Replays is set while a strategy runs, after the evaluation: it can't declare a
	// stack.
	Replays bool
	// Stored is set for the playbook of a stored release, which is evaluated again for its
	// strategies. Its templates were accepted then, so they aren't checked.
	Stored bool
	// Explain records the calls that create values, for DeclarationOf and Stack.
	Explain bool
	// Print receives print()'s text.
	Print func(pos syntax.Position, text string)

	Problems []Problem // errors, in the order found
	Warnings []Problem
	Spec     *api.StackSpec            // from the call of stack(); nil before it
	Stack    *Declaration              // of Spec, with Explain
	Used     map[string]starlark.Value // values of the params that param() was called for

	stackAt syntax.Position
	made    []named
	reached map[starlark.Value]bool

	verbatim map[string]bool // templates that are meant for the program, without their braces

	values []any // buffers of the call in progress
	given  []bool
}

// named is a value that has no effect unless a stack reaches it.
type named struct {
	value      starlark.Value
	kind, name string
}

// Problem is an error or a warning about a call. Pos is the call's opening
// parenthesis as Starlark reports it; Arg (a parameter's name), or else Index
// (a positional argument, from 1), narrows it to one argument.
type Problem struct {
	Pos     syntax.Position
	Arg     string
	Index   int
	Message string
	Hint    string // "did you mean ..."
	Stack   starlark.CallStack
	Unused  starlark.Value // the value that no stack reaches, if that is the warning; else nil
}

const runKey = "orch.run"

// isImported reports whether a place is in a playbook that stands for a Compose file.
func (r *Run) isImported(at syntax.Position) bool {
	if at.Filename() == r.Root {
		return r.IsRootImported != nil && r.IsRootImported()
	}
	return r.Composed[at.Filename()]
}

// Attach makes r the run of thread's calls.
func (r *Run) Attach(thread *starlark.Thread) {
	thread.SetLocal(runKey, r)
	thread.Print = func(t *starlark.Thread, text string) {
		if r.Print != nil {
			r.Print(callerPos(t), text)
		}
	}
}

func runOf(thread *starlark.Thread) *Run {
	r, _ := thread.Local(runKey).(*Run)
	if r == nil {
		panic("builtins: the thread has no Run attached")
	}
	return r
}

// setBy returns what set a param, for an error about its value.
func (r *Run) setBy(name string) string {
	if place := r.ParamPlaces[name]; place != "" {
		return place + ": " + name
	}
	return "--set " + name
}

func (r *Run) report(p Problem) {
	if len(r.Problems) <= MaxProblems {
		r.Problems = append(r.Problems, p)
	}
}

// Finish warns about values that the stack doesn't reach.
func (r *Run) Finish() {
	if r.Spec == nil {
		return
	}
	// A service that the stack lacks gets one warning, without further ones for its volumes, secrets and so on.
	for _, m := range r.made {
		if s, ok := m.value.(*Service); ok && !s.reached.Load() {
			for _, v := range s.objects() {
				r.reach(v)
			}
		}
	}
	for _, m := range r.made {
		if r.isReached(m.value) {
			continue
		}
		p := problemAt(declaredAt(m.value), fmt.Sprintf("%s %q is not part of the stack", m.kind, m.name))
		p.Unused = m.value
		r.Warnings = append(r.Warnings, p)
	}
}

func (r *Run) isReached(v starlark.Value) bool {
	if s, ok := v.(*Service); ok {
		return s.reached.Load()
	}
	return r.reached[v]
}

// reach marks a value as used, so that Finish doesn't warn about it.
func (r *Run) reach(v starlark.Value) {
	if s, ok := v.(*Service); ok {
		s.reached.Store(true)
		return
	}
	if r.reached == nil {
		r.reached = map[starlark.Value]bool{}
	}
	r.reached[v] = true
}

// callerPos returns the current position of the innermost Starlark function.
func callerPos(thread *starlark.Thread) syntax.Position {
	for depth := 1; depth < thread.CallStackDepth(); depth++ {
		if pos := thread.CallFrame(depth).Pos; pos.Line > 0 {
			return pos
		}
	}
	return syntax.Position{}
}
