package analysis

import (
	"strings"

	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/internal/lazyregexp"
)

// tableOf returns a function of a playbook in the form of the builtins' tables. The
// documentation of its parameters is below "Args:" in its docstring.
func (d *Doc) tableOf(def *syntax.DefStmt) *builtins.Func {
	f := &builtins.Func{Name: def.Name.Name, Returns: "value"}
	doc, args := docstring(def.Body)
	f.Doc = doc
	position := true
	for _, p := range def.Params {
		switch p := p.(type) {
		case *syntax.Ident:
			f.Params = append(f.Params, builtins.Param{Name: p.Name, Doc: args[p.Name], Position: position})
		case *syntax.BinaryExpr:
			name := p.X.(*syntax.Ident).Name // the parser ensures it
			f.Params = append(f.Params, builtins.Param{
				Name: name, Default: d.source(p.Y), Doc: args[name], Position: position,
			})
		case *syntax.UnaryExpr: // *, *args or **kwargs
			position = false
			if p.Op == syntax.STARSTAR {
				f.Rest = "more arguments"
			}
		}
	}
	return f
}

// source returns the text of an expression, on one line.
func (d *Doc) source(e syntax.Expr) string {
	start, end := e.Span()
	return strings.Join(strings.Fields(d.Text[d.offset(start):d.offset(end)]), " ")
}

var argument = lazyregexp.New(`^(\w+)(?: \([^)]*\))?: *(.*)$`)

// docstring returns the text that a block starts with, and the documentation of
// parameters that it has.
func docstring(block []syntax.Stmt) (doc string, args map[string]string) {
	if len(block) == 0 {
		return "", nil
	}
	s, ok := block[0].(*syntax.ExprStmt)
	if !ok {
		return "", nil
	}
	l, ok := s.X.(*syntax.Literal)
	if !ok || l.Token != syntax.STRING {
		return "", nil
	}
	doc, rest, _ := strings.Cut(l.Value.(string), "Args:\n")
	args = map[string]string{}
	last := ""
	for line := range strings.Lines(rest) {
		line = strings.TrimSpace(line)
		if m := argument.FindStringSubmatch(line); m != nil {
			last = m[1]
			args[last] = m[2]
		} else if last != "" && line != "" {
			args[last] += " " + line
		}
	}
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(doc)) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n"), args
}
