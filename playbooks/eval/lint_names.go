package eval

import (
	"go.starlark.net/resolve"
	"go.starlark.net/syntax"

	"orch/builtins"
)

// lintNames checks the names of attributes and parameters of builtins, which an
// evaluation checks only in the code that it runs.
func lintNames(n syntax.Node) []Diagnostic {
	switch n := n.(type) {
	case *syntax.DotExpr:
		if of, ok := n.X.(*syntax.Ident); ok && isBuiltin(of) {
			if err := builtins.CheckAttribute(of.Name, n.Name.Name); err != nil {
				return []Diagnostic{warning(n.Dot, "attribute", "%v", err)}
			}
		}
	case *syntax.CallExpr:
		var all []Diagnostic
		name := builtinOf(n.Fn)
		for _, a := range n.Args {
			id, _ := keyword(a)
			if id == nil || name == "" {
				continue
			}
			if p, bad := builtins.CheckParameter(name, id.Name); bad {
				d := warning(id.NamePos, "parameter", "%s", p.Message)
				d.Hint = p.Hint
				all = append(all, d)
			}
		}
		return all
	}
	return nil
}

// builtinOf returns the name of the builtin that an expression refers to, such as
// "health.http", or "" if it refers to another value.
func builtinOf(e syntax.Expr) string {
	switch e := e.(type) {
	case *syntax.Ident:
		if isBuiltin(e) {
			return e.Name
		}
	case *syntax.DotExpr:
		if of, ok := e.X.(*syntax.Ident); ok && isBuiltin(of) {
			return of.Name + "." + e.Name.Name
		}
	}
	return ""
}

// isBuiltin reports whether a resolved name is a builtin.
func isBuiltin(id *syntax.Ident) bool {
	b, ok := id.Binding.(*resolve.Binding)
	return ok && b.Scope == resolve.Predeclared
}
