package eval

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"time"

	"go.starlark.net/syntax"

	"orch/internal/child"
	"orch/internal/sizelimit"
)

// Unsaved is a playbook or module that is being edited.
type Unsaved struct {
	Path  string            // absolute
	Texts map[string][]byte // unsaved texts of this and other files, by absolute path
}

// Check evaluates a playbook, or a module or test without a stack, in a child process,
// and returns its errors and warnings. Params without a default get a placeholder.
func (s Sandbox) Check(ctx context.Context, u Unsaved) ([]Diagnostic, error) {
	s.MaxTime = cmp.Or(s.MaxTime, DefaultMaxTime)
	request, err := json.Marshal(checkRequest{u, s.MaxTime})
	if err != nil {
		return nil, err
	}
	root := u.Path
	if src, id, err := openRoot(u.Path, Program{}); err == nil {
		root = id
		src.Close()
	}
	s.MaxTime += time.Second // the child knows where it was, so it should notice first
	out, err := s.runChild(ctx, child.Check, request, root)
	if limit, ok := errors.AsType[*Error](err); ok {
		return limit.Diagnostics, nil
	}
	var all []Diagnostic
	if err == nil {
		err = json.Unmarshal(out, &all)
	}
	return all, err
}

// checkRequest is what a child of Check reads.
type checkRequest struct {
	Unsaved
	MaxTime time.Duration
}

// CheckMain is the main function of child.Check, which Sandbox.Check starts.
func (p Program) CheckMain(args []string) error {
	memory, _, err := boundChild(args)
	if err != nil {
		return err
	}
	var q checkRequest
	if err := json.NewDecoder(os.Stdin).Decode(&q); err != nil {
		return err
	}
	o := Options{Path: q.Path, Program: p, Unsaved: q.Texts, MaxTime: q.MaxTime, MaxMemory: memory}
	return json.NewEncoder(os.Stdout).Encode(check(context.Background(), o))
}

// check returns the errors and warnings of the module at o.Path.
func check(ctx context.Context, o Options) []Diagnostic {
	var all []Diagnostic
	src, id, err := openRoot(o.Path, o.Program)
	if err == nil {
		defer src.Close()
		src.unsaved = o.Unsaved
		all, err = evalWithPlaceholders(ctx, o, src, id)
	}
	var found *Error
	switch {
	case errors.As(err, &found):
		return append(all, found.Diagnostics...)
	case err != nil:
		return append(all, Diagnostic{Severity: "error", File: id, Message: err.Error()})
	}
	return all
}

// evalWithPlaceholders returns the warnings of a playbook, or of a module without a stack.
func evalWithPlaceholders(ctx context.Context, o Options, src source, id string) ([]Diagnostic, error) {
	text, err := src.read(id)
	if err != nil {
		return nil, err
	}
	f, _ := parse(id, text) // the evaluation returns its error
	o.Params = placeholders(f, text)
	if declaresStack(f) {
		r, err := Eval(ctx, o)
		if r == nil || err != nil { // next to errors, warnings would mislead
			return nil, err
		}
		return r.Warnings, nil
	}
	m, err := OpenModule(ctx, o)
	if err != nil {
		return nil, err
	}
	defer m.Close()
	return finish(m.e.read, m.e.diagnostics(m.e.run.Warnings, "warning")), nil
}

// IsPlaybook reports whether the file at a path can be read, and calls stack() outside its functions.
func IsPlaybook(path string) bool {
	text, err := sizelimit.Text.ReadFile(path)
	if err != nil {
		return false
	}
	f, _ := parse(path, text) // nil if it has errors
	return declaresStack(f)
}

// declaresStack reports whether a file calls stack() outside its functions.
func declaresStack(f *syntax.File) bool {
	if f == nil {
		return false
	}
	found := false
	for _, s := range f.Stmts {
		syntax.Walk(s, func(n syntax.Node) bool {
			found = found || callOf(n, "stack") != nil
			_, function := n.(*syntax.DefStmt)
			return !function
		})
	}
	return found
}

// placeholders returns values for the params that have no default: the first of
// their choices, or else their name, or a number.
func placeholders(f *syntax.File, text []byte) map[string]any {
	if f == nil {
		return nil
	}
	all := map[string]any{}
	for _, p := range paramsOf(f, text) {
		if !p.Required {
			continue
		}
		value := map[string]string{"int": "1", "float": "1", "bool": "false", "list": "[]", "dict": "{}"}[p.Type]
		value = cmp.Or(value, strings.ToLower(p.Name))
		if c, ok := firstChoice(p.Choices); ok {
			value = c
		}
		all[p.Name] = value
	}
	return all
}

// firstChoice returns the first element of a list, given as source, if it is a literal.
func firstChoice(source string) (string, bool) {
	e, err := fileOptions.ParseExpr("choices", source, 0)
	if err != nil {
		return "", false
	}
	list, ok := e.(*syntax.ListExpr)
	if !ok || len(list.List) == 0 {
		return "", false
	}
	l, ok := list.List[0].(*syntax.Literal)
	if !ok {
		return "", false
	}
	if text, ok := l.Value.(string); ok {
		return text, true
	}
	return l.Raw, true
}
