package eval

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/spec"
)

// Options are the input and the limits of an evaluation. Exactly one of Path and
// Bundle is required.
type Options struct {
	Path   string      // a playbook on disk
	Bundle *api.Bundle // or the bundle of an earlier evaluation

	Program Program // with Bundle, only its version matters

	// Params by name, as Go values of decoded JSON, or int. Strings are converted to
	// the param's type, so values of --set can be passed unchanged.
	Params     map[string]any
	ParamsJSON string // the same as a JSON object; Params have precedence
	// ParamPlaces are the places in files that set Params, for errors.
	ParamPlaces map[string]ParamPlace

	CacheDir string                 // for compiled programs; "": no cache
	Print    func(pos, text string) // receives the text of print(); nil: dropped

	MaxSteps  uint64        // 0: DefaultMaxSteps
	MaxTime   time.Duration // 0: 10 s
	MaxMemory uint64        // bytes of heap, checked every few ms; 0: 512 MiB

	Unsaved map[string][]byte // texts that replace those of files, by absolute path

	meant map[string]string // corrections of unknown attributes, by position
	what  string            // name in errors; "": "playbook"
	cover *Coverage         // records the coverage of its functions; may be nil

	explain func(*evaluation) // called after an evaluation without errors; may be nil

	cancelTimeout time.Duration // how long a cancelled thread is waited for; 0: defaultCancelTimeout
}

// Result is the result of evaluating a playbook.
type Result struct {
	Spec       *api.StackSpec
	Bundle     *api.Bundle // all files that were read, to evaluate them again elsewhere
	Warnings   []Diagnostic
	Params     map[string]any // values of all params that param() was called for
	ParamsJSON string         // the params that were set, as canonical JSON
	Steps      uint64         // computation steps used
}

// Eval evaluates a playbook. Errors in the playbook are returned as *Error, together
// with a Result that has Bundle and Warnings if the bundle could be read.
func Eval(ctx context.Context, o Options) (*Result, error) {
	r, err := evalOnce(ctx, o)
	if err != nil {
		err = addErrorsAfterTypos(ctx, o, err)
	}
	return r, err
}

func evalOnce(ctx context.Context, o Options) (*Result, error) {
	e, err := newEvaluation(o)
	if err != nil {
		return nil, err
	}
	thread := &starlark.Thread{Name: e.root, Load: e.load}
	e.run.Attach(thread)
	return bounded(ctx, thread, o, e.root, func(evaluated func()) (*Result, error) {
		defer e.src.Close()
		_, err := e.module(thread, e.root)
		if err == nil && len(e.run.Problems) == 0 {
			e.warnings = e.tryPolicies()
		}
		evaluated()
		e.run.Finish()
		if err == nil {
			err = e.includeLibrary()
		}
		if err == nil && o.Path != "" {
			err = e.includeRequirements()
		}
		r, err := e.result(err, thread.ExecutionSteps())
		if err == nil && o.explain != nil {
			o.explain(e)
		}
		return r, err
	})
}

// evaluation is a call of Eval in progress.
type evaluation struct {
	options  Options
	src      source
	root     string // id
	run      *builtins.Run
	read     map[string][]byte // sources and files, by id
	size     int               // bytes in read
	modules  map[string]*module
	loading  []string
	found    []Diagnostic
	warnings []Diagnostic // about scaling policies and orch.mod.star
	consumed []string     // names of params that imports of Compose files have used
}

type module struct {
	globals starlark.StringDict
	err     error
}

// errReported replaces an error that is among evaluation.found.
var errReported = errors.New("reported")

// isReported reports whether the cause of err is known: it is among evaluation.found
// or the run's problems.
func isReported(err error) bool {
	return errors.Is(err, errReported) || errors.Is(err, builtins.ErrReported) || errors.Is(err, builtins.ErrTooMany)
}

func newEvaluation(o Options) (*evaluation, error) {
	e := &evaluation{options: o, read: map[string][]byte{}, modules: map[string]*module{}}
	params, err := paramValues(o)
	if err != nil {
		return nil, err
	}
	if (o.Bundle == nil) == (o.Path == "") {
		return nil, errors.New("playbooks: exactly one of Path and Bundle is required")
	}
	e.src, e.root, err = openSource(o)
	if err != nil {
		return nil, err
	}
	e.run = &builtins.Run{Root: e.root, Params: params, ParamPlaces: map[string]string{}, ReadFile: e.file,
		ListFiles: e.folder, Compose: e.composed, IsRootImported: e.readRootPlaces, Explain: o.explain != nil}
	if disk, ok := e.src.(*diskSource); ok {
		e.run.CheckPackage = disk.checkPackage
	}
	for name, place := range o.ParamPlaces {
		e.run.ParamPlaces[name] = place.String()
	}
	if o.Print != nil {
		e.run.Print = func(pos syntax.Position, text string) { o.Print(pos.String(), text) }
	}
	return e, nil
}

// openSource returns the bundle or folder that an evaluation reads from, and the id of its playbook.
func openSource(o Options) (src source, root string, err error) {
	if o.Bundle != nil {
		files, err := openBundle(o.Bundle)
		if err != nil {
			return nil, "", err
		}
		return files, o.Bundle.Root, checkBundle(files, o.Program)
	}
	open := openDisk
	if _, isUnsaved := o.Unsaved[o.Path]; isUnsaved {
		open = openRoot // the playbook may only exist in memory
	}
	disk, root, err := open(o.Path, o.Program)
	if err != nil {
		return nil, "", err
	}
	disk.unsaved = o.Unsaved
	return disk, root, nil
}

func paramValues(o Options) (map[string]starlark.Value, error) {
	all := map[string]any{}
	values := map[string]starlark.Value{}
	if o.ParamsJSON != "" {
		var err error
		if all, err = ReadParams([]byte(o.ParamsJSON)); err != nil {
			return nil, fmt.Errorf("params: %w", err)
		}
	}
	maps.Copy(all, o.Params)
	for name, x := range all {
		v, err := builtins.FromGo(x)
		if err != nil {
			return nil, fmt.Errorf("param %q: %w", name, err)
		}
		values[name] = v
	}
	return values, nil
}

// includeLibrary adds the library's strategies and policies to the bundle if a service
// uses them without loading them. So a release keeps the same code, even if an engine
// with another version of the library takes over. Bundles from before there were
// strategies stay as they are; engines use their own library for them.
func (e *evaluation) includeLibrary() error {
	for _, function := range []string{spec.Rolling, spec.Automatic, spec.ByRequests} {
		uses := func(s *api.ServiceSpec) bool {
			if function == spec.ByRequests {
				return s.Autoscale.GetPolicy() == function
			}
			return s.Mode != api.ModeJob && spec.HasDefaultStrategy(s.Update)
		}
		if slices.ContainsFunc(e.run.Spec.GetServices(), uses) {
			id, _, _ := cutStrategy(function)
			if _, err := e.get(id); err != nil && e.options.Path != "" {
				return fmt.Errorf("cannot read %s: %w", id, err)
			}
		}
	}
	return nil
}

// get reads a source or file and adds it to the bundle.
func (e *evaluation) get(id string) ([]byte, error) {
	if b, ok := e.read[id]; ok {
		return b, nil
	}
	b, err := e.src.read(id)
	if err != nil {
		return nil, err
	}
	e.size += len(b)
	if e.size > MaxBundle {
		return nil, fmt.Errorf("the bundle would be larger than %d MiB", MaxBundle>>20)
	}
	e.read[id] = b
	return b, nil
}

// file reads a file for file() and template().
func (e *evaluation) file(from, path string) ([]byte, error) {
	id, err := refer(from, path)
	if err == nil {
		var b []byte
		if b, err = e.get(id); err == nil {
			return b, nil
		}
	}
	return nil, fmt.Errorf("cannot read %q: %w", path, err)
}

// load implements the load statement.
func (e *evaluation) load(thread *starlark.Thread, ref string) (starlark.StringDict, error) {
	id, err := resolveLoad(thread.CallFrame(0).Pos.Filename(), ref)
	if err != nil {
		return nil, err
	}
	if i := slices.Index(e.loading, id); i >= 0 {
		return nil, fmt.Errorf("modules load one another: %s -> %s", strings.Join(e.loading[i:], " -> "), id)
	}
	if _, err := e.get(id); err != nil {
		return nil, fmt.Errorf("cannot load %q: %w", ref, err)
	}
	return e.module(thread, id)
}

// module evaluates a module, once.
func (e *evaluation) module(thread *starlark.Thread, id string) (starlark.StringDict, error) {
	if m := e.modules[id]; m != nil {
		return m.globals, m.err
	}
	e.loading = append(e.loading, id)
	m := &module{}
	m.globals, m.err = e.exec(thread, id)
	e.loading = e.loading[:len(e.loading)-1]
	e.modules[id] = m
	return m.globals, m.err
}

func (e *evaluation) exec(thread *starlark.Thread, id string) (starlark.StringDict, error) {
	text, err := e.get(id)
	if err != nil {
		return nil, fmt.Errorf("cannot read playbook %q: %w", id, err)
	}
	program, predeclared, err := e.program(id, text)
	if err != nil {
		e.found = append(e.found, diagnosticsOf(err)...)
		return nil, errReported
	}
	globals, err := program.Init(thread, predeclared)
	if err != nil {
		if !isReported(err) {
			e.found = append(e.found, e.diagnose(err)...)
		}
		return nil, errReported
	}
	globals.Freeze()
	return globals, nil
}

// diagnose converts an error, with the plain message of fail().
func (e *evaluation) diagnose(err error) []Diagnostic {
	all := diagnosticsOf(err)
	if fail, ok := errors.AsType[builtins.ErrFail](err); ok {
		all[0].Message = fail.Message
	}
	return all
}

// diagnostics locates the problems or the warnings of the run.
func (e *evaluation) diagnostics(problems []builtins.Problem, severity string) (all []Diagnostic) {
	l := &locator{text: e.read}
	for _, p := range problems {
		all = append(all, l.diagnostic(p, severity))
	}
	return all
}

// errorsOf returns all errors of an evaluation that has ended with err, which may be nil.
func (e *evaluation) errorsOf(err error) []Diagnostic {
	found := e.found
	if err != nil && !errors.Is(err, errReported) {
		found = append(found, diagnosticsOf(err)...)
	}
	return append(found, e.diagnostics(e.run.Problems, "error")...)
}

func (e *evaluation) result(err error, steps uint64) (*Result, error) {
	l := &locator{text: e.read}
	found := e.errorsOf(err)
	if text, ok := e.read[e.root]; ok && len(e.run.Params) > 0 {
		given := slices.Sorted(maps.Keys(e.run.Params))
		used := func(name string) bool { return e.run.Used[name] != nil || slices.Contains(e.consumed, name) }
		found = append(found, unknownParams(e.root, text, given, e.options.ParamPlaces, used)...)
	}
	if e.run.Spec == nil && len(found) == 0 {
		found = append(found, Diagnostic{
			Severity: "error", File: e.root,
			Message: "the playbook declares no stack: end it with stack(name, services = [...])",
		})
	}
	places := e.places()
	r := &Result{Bundle: newBundle(e.root, e.read), Steps: steps, Params: map[string]any{}}
	for _, p := range e.run.Warnings {
		if p.Unused == nil || !e.isLeftOut(l, p) {
			r.Warnings = append(r.Warnings, l.diagnostic(p, "warning"))
		}
	}
	r.Warnings = finish(e.read, slices.Concat(r.Warnings, e.uselessTrafficWarnings(e.run.Spec), e.warnings))
	places.diagnostics(r.Warnings)
	if len(found) > 0 {
		err := newError(e.read, found)
		places.diagnostics(err.Diagnostics)
		return r, err
	}
	r.Spec = e.run.Spec
	places.origins(r.Spec)
	set := map[string]any{}
	for name, v := range e.run.Used {
		r.Params[name] = builtins.ToGo(v)
		if _, ok := e.run.Params[name]; ok {
			set[name] = r.Params[name]
		}
	}
	if b, err := json.Marshal(set); err == nil && len(set) > 0 {
		r.ParamsJSON = string(b)
	}
	return r, nil
}
