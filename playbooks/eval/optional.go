package eval

import (
	"cmp"
	"slices"

	"go.starlark.net/syntax"

	"orch/builtins"
)

// isLeftOut reports whether the playbook deliberately leaves out a value that no stack
// reaches: its variable is used under a condition, or as an element of a list that may
// be chosen, as in [web, debug if testing else None].
func (e *evaluation) isLeftOut(l *locator, p builtins.Problem) bool {
	file := p.Pos.Filename()
	if f, err := parse(file, l.text[file]); err == nil && mayOmit(f, variableOf(f, p.Pos)) {
		return true
	}
	m := e.modules[e.root]
	f, err := parse(e.root, l.text[e.root])
	if m == nil || err != nil {
		return false
	}
	for name, v := range m.globals { // a function may have created it
		if v == p.Unused && mayOmit(f, name) {
			return true
		}
	}
	return false
}

// mayOmit reports whether a module uses a variable only under some condition.
func mayOmit(f *syntax.File, name string) bool {
	return name != "" &&
		slices.ContainsFunc(nodesOf[syntax.Node](f), func(n syntax.Node) bool { return mayOmitIn(n, name) })
}

// variableOf returns the variable that is assigned the result of the call with its
// parenthesis at pos, or "".
func variableOf(f *syntax.File, pos syntax.Position) (name string) {
	syntax.Walk(f, func(n syntax.Node) bool {
		a, ok := n.(*syntax.AssignStmt)
		if !ok {
			return true
		}
		id, simple := a.LHS.(*syntax.Ident)
		start, end := a.RHS.Span()
		if simple && comparePositions(start, pos) <= 0 && comparePositions(pos, end) < 0 {
			name = id.Name
		}
		return false
	})
	return name
}

func comparePositions(a, b syntax.Position) int {
	return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Col, b.Col))
}

// mayOmitIn reports whether a node is a condition or a list that decides whether the value
// of a variable is used.
func mayOmitIn(n syntax.Node, name string) bool {
	switch n := n.(type) {
	case *syntax.CondExpr, *syntax.ListExpr, *syntax.TupleExpr, *syntax.DictExpr:
		return yields(n.(syntax.Expr), name)
	case *syntax.IfStmt:
		return argumentIn(n.True, name) || argumentIn(n.False, name)
	}
	return false
}

// argumentIn reports whether a call in a block takes the variable, as in
// services.append(debug).
func argumentIn(block []syntax.Stmt, name string) bool {
	for _, s := range block {
		for _, call := range nodesOf[*syntax.CallExpr](s) {
			if slices.ContainsFunc(call.Args, func(a syntax.Expr) bool { return yields(a, name) }) {
				return true
			}
		}
	}
	return false
}

// yields reports whether the value of an expression may be or contain that of a variable.
func yields(e syntax.Expr, name string) bool {
	anyYields := func(all ...syntax.Expr) bool {
		return slices.ContainsFunc(all, func(e syntax.Expr) bool { return yields(e, name) })
	}
	switch e := e.(type) {
	case *syntax.Ident:
		return e.Name == name
	case *syntax.ParenExpr:
		return anyYields(e.X)
	case *syntax.CondExpr:
		return anyYields(e.True, e.False)
	case *syntax.BinaryExpr:
		if e.Op == syntax.EQ {
			return anyYields(e.Y) // e.X is the name of an argument
		}
		return anyYields(e.X, e.Y)
	case *syntax.ListExpr:
		return anyYields(e.List...)
	case *syntax.TupleExpr:
		return anyYields(e.List...)
	case *syntax.DictExpr:
		return anyYields(e.List...)
	case *syntax.DictEntry:
		return anyYields(e.Value)
	}
	return false
}
