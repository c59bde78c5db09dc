package eval

import "go.starlark.net/syntax"

// unknownType is the type of a default that only an evaluation can determine.
const unknownType = "?"

// typeOf returns the param type of a default, derived from its source.
func typeOf(e syntax.Expr, f *syntax.File, depth int) string {
	if depth > 10 { // names may refer to each other in a cycle
		return unknownType
	}
	of := func(e syntax.Expr) string { return typeOf(e, f, depth+1) }
	switch e := e.(type) {
	case *syntax.Literal:
		return map[syntax.Token]string{syntax.INT: "int", syntax.FLOAT: "float", syntax.STRING: "string"}[e.Token]
	case *syntax.Ident:
		switch e.Name {
		case "True", "False":
			return "bool"
		case "None":
			return "string"
		}
		if value := assigned(e.Name, f); value != nil {
			return of(value)
		}
	case *syntax.ParenExpr:
		return of(e.X)
	case *syntax.UnaryExpr:
		if e.Op == syntax.NOT {
			return "bool"
		}
		return of(e.X)
	case *syntax.CondExpr:
		return of(e.True)
	case *syntax.BinaryExpr:
		return typeOfBinary(e, of)
	case *syntax.ListExpr, *syntax.TupleExpr:
		return "list"
	case *syntax.Comprehension:
		if e.Curly {
			return "dict"
		}
		return "list"
	case *syntax.DictExpr:
		return "dict"
	}
	return unknownType
}

func typeOfBinary(e *syntax.BinaryExpr, of func(syntax.Expr) string) string {
	x, y := of(e.X), of(e.Y)
	switch e.Op {
	case syntax.EQL, syntax.NEQ, syntax.LT, syntax.LE, syntax.GT, syntax.GE, syntax.IN, syntax.NOT_IN:
		return "bool"
	case syntax.SLASH:
		return "float"
	}
	if x == "int" && e.Op != syntax.OR && e.Op != syntax.AND {
		return y // 3 * "a", 2 * 0.5
	}
	return x
}

// assigned returns the expression that a top-level statement assigns to a name, or nil.
func assigned(name string, f *syntax.File) syntax.Expr {
	for _, s := range f.Stmts {
		if a, ok := s.(*syntax.AssignStmt); ok && a.Op == syntax.EQ && isName(a.LHS, name) {
			return a.RHS
		}
	}
	return nil
}
