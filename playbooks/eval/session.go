package eval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
)

// session evaluates statements one after the other, in a child process of Session.
// Statements are in a module of their own, which has the globals of the playbook.
type session struct {
	module  *Module
	options Options
	id      string // of the typed statements
	globals starlark.StringDict
	typed   typedText
	print   func(text string)
	plan    func(*Result)
}

// typedName is the file name of typed statements in errors.
const typedName = "typed"

// noPlaybook is the name of the playbook that a session without one has. It needn't
// exist.
const noPlaybook = "session.star"

// shown is the name of the hidden builtin that prints the value of a statement.
const shown = "show a value"

// sessionDialect differs from that of files in that names may be assigned again.
var sessionDialect = &syntax.FileOptions{
	Set: true, TopLevelControl: true, GlobalReassign: true, LoadBindsGlobally: true,
}

// valueWidth is how many characters the line of a printed value may have.
const valueWidth = 100

// openSession evaluates the playbook at o.Path. If that doesn't exist, the session has
// no playbook.
func openSession(ctx context.Context, o Options, playbook bool) (*session, error) {
	if !playbook {
		o.Unsaved = map[string][]byte{o.Path: nil}
	}
	s := &session{options: o, print: func(string) {}, plan: func(*Result) {}}
	o.Print = func(_, text string) { s.print(text) }
	o.explain = func(*evaluation) {} // so that values can be printed as they were written
	var err error
	if s.module, err = OpenModule(ctx, o); err != nil {
		return nil, err
	}
	e := s.module.e
	text := e.read[e.root]
	given := slices.Sorted(maps.Keys(e.run.Params))
	used := func(name string) bool { return e.run.Used[name] != nil || !playbook }
	if wrong := unknownParams(e.root, text, given, o.ParamPlaces, used); len(wrong) > 0 {
		s.module.Close()
		return nil, newError(e.read, wrong)
	}
	s.typed = typedText{playbook: string(textOf(text))}
	s.id = path.Join(path.Dir(e.root), typedName)
	e.run.Root = s.id
	s.globals = maps.Clone(builtins.Predeclared())
	maps.Copy(s.globals, s.module.loaded())
	maps.Copy(s.globals, s.module.globals)
	s.globals[shown] = starlark.NewBuiltin(shown, s.show)
	s.globals["plan"] = starlark.NewBuiltin("plan", s.planned)
	s.globals["help"] = starlark.NewBuiltin("help", s.help)
	return s, nil
}

// loaded returns the names that the module has loaded, which aren't globals.
func (m *Module) loaded() starlark.StringDict {
	all := starlark.StringDict{}
	f, err := parse(m.e.root, m.e.read[m.e.root])
	if err != nil { // it was evaluated before
		return all
	}
	for _, stmt := range f.Stmts {
		load, ok := stmt.(*syntax.LoadStmt)
		if !ok {
			continue
		}
		id, err := resolveLoad(m.e.root, load.ModuleName())
		if from := m.e.modules[id]; err == nil && from != nil {
			for i, to := range load.To {
				all[to.Name] = from.globals[load.From[i].Name]
			}
		}
	}
	return all
}

// run evaluates statements. Those that fail have no effect, except on lists and dicts
// that they have changed.
func (s *session) run(ctx context.Context, text string) error {
	e := s.module.e
	first := s.typed.lines() + 1
	s.typed.chunks = append(s.typed.chunks, typedChunk{text, true})
	e.read[s.id] = []byte(s.typed.all())
	e.found = nil
	e.run.Problems = nil
	e.run.Warnings = nil
	e.run.Spec = nil
	used, globals := maps.Clone(e.run.Used), maps.Clone(s.globals)
	err := s.module.run(ctx, func(thread *starlark.Thread) error {
		f, err := sessionDialect.Parse(s.id, syntax.FilePortion{
			Content: []byte(text), FirstLine: int32(first), FirstCol: 1,
		}, 0)
		if err == nil {
			err = checkParams(f, true)
		}
		if err == nil {
			showValues(f)
			err = starlark.ExecREPLChunk(f, thread, globals)
		}
		if err != nil && !isReported(err) {
			e.found = append(e.found, s.suggest(e.diagnose(err))...)
			return errReported
		}
		return err
	})
	for _, w := range finish(e.read, e.diagnostics(e.run.Warnings, "warning")) {
		s.print(w.String())
	}
	if err != nil {
		e.run.Used = used
		s.typed.chunks[len(s.typed.chunks)-1].ok = false
		return err
	}
	s.globals = globals
	return nil
}

// suggest adds the variables that were probably meant by unknown names, rather than
// builtins.
func (s *session) suggest(all []Diagnostic) []Diagnostic {
	own := slices.DeleteFunc(s.globals.Keys(), builtins.Predeclared().Has)
	for i, d := range all {
		if name, ok := strings.CutPrefix(d.Message, "undefined: "); ok {
			all[i].Hint = cmp.Or(builtins.Suggest(name, own), d.Hint)
		}
	}
	return all
}

// showValues makes the statements that are only an expression print their values.
func showValues(f *syntax.File) {
	for _, stmt := range f.Stmts {
		if x, ok := stmt.(*syntax.ExprStmt); ok {
			at := syntax.Start(x.X)
			x.X = &syntax.CallExpr{
				Fn: &syntax.Ident{NamePos: at, Name: shown}, Lparen: at, Args: []syntax.Expr{x.X}, Rparen: at,
			}
		}
	}
}

func (s *session) show(
	_ *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, _ []starlark.Tuple,
) (starlark.Value, error) {
	if args[0] != starlark.None && len(s.module.e.run.Problems) == 0 {
		s.print(builtins.Lines(args[0], valueWidth))
	}
	return starlark.None, nil
}

// planned is the builtin plan(): it evaluates all that was typed as a playbook.
func (s *session) planned(
	thread *starlark.Thread, b *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
) (starlark.Value, error) {
	if err := starlark.UnpackArgs(b.Name(), args, kwargs); err != nil {
		return nil, err
	}
	file := filepath.Join(s.module.dir, filepath.FromSlash(s.module.e.root))
	o := s.options
	o.Print = nil // it was printed when it was typed
	o.Path = file
	o.Unsaved = map[string][]byte{file: []byte(s.typed.playbookText())}
	r, err := Eval(context.Background(), o) // it has its own limits, and the process ends with an interrupt
	if invalid, ok := errors.AsType[*Error](err); ok {
		s.module.e.found = append(s.module.e.found, invalid.Diagnostics...)
		return nil, errReported
	}
	if err != nil {
		return nil, err
	}
	s.plan(r)
	return starlark.None, nil
}

// help is the builtin help(): it prints the manual of a builtin, or their list.
func (s *session) help(
	_ *starlark.Thread, b *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
) (starlark.Value, error) {
	var of starlark.Value = starlark.String("")
	if err := starlark.UnpackArgs(b.Name(), args, kwargs, "of?", &of); err != nil {
		return nil, err
	}
	name, ok := starlark.AsString(of)
	switch v := of.(type) {
	case *starlark.Builtin:
		name = v.Name()
	case *starlark.Function:
		s.print(strings.TrimSpace(v.Name() + "\n\n" + v.Doc()))
		return starlark.None, nil
	default:
		if !ok {
			name = of.Type()
		}
	}
	text, ok := builtins.Reference(name)
	if !ok {
		return nil, unknownName(fmt.Sprintf("there is no builtin %q", name), name, builtins.Names())
	}
	s.print(strings.TrimSuffix(text, "\n"))
	return starlark.None, nil
}

// IsComplete reports whether typed lines are whole statements, so that they can be
// evaluated. After a block, an empty line must follow.
func IsComplete(text string) bool {
	f, err := sessionDialect.Parse(typedName, text, 0)
	ended := strings.HasSuffix(text, "\n\n") || strings.TrimSpace(text) == ""
	if err != nil {
		message := err.Error()
		switch {
		case strings.HasSuffix(message, "want indent"):
			return ended
		case strings.Contains(message, "got end of file"), strings.Contains(message, "unexpected EOF"):
			return false
		}
		return true
	}
	if len(f.Stmts) == 0 {
		return true
	}
	switch f.Stmts[len(f.Stmts)-1].(type) {
	case *syntax.DefStmt, *syntax.IfStmt, *syntax.ForStmt, *syntax.WhileStmt:
		return ended
	}
	return true
}
