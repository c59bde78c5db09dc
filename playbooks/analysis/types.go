package analysis

import (
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/playbooks/playtest"
)

// value is what is known of the value of an expression without evaluating it.
type value struct {
	kind string         // its type as builtins.Attributes takes it; "" if unknown
	fn   *builtins.Func // its table if it is a function or a documented attribute
}

// maxDepth limits how many variables valueOf follows, as they may refer to each other.
const maxDepth = 20

// valueOf returns what is known of an expression at an offset.
func (d *Doc) valueOf(e syntax.Expr, offset, depth int) value {
	if depth > maxDepth {
		return value{}
	}
	of := func(e syntax.Expr) value { return d.valueOf(e, offset, depth+1) }
	switch e := e.(type) {
	case *syntax.Ident:
		if v, ok := d.lookup(e.Name, offset); ok {
			return v.known(depth + 1)
		}
		return builtin(e.Name)
	case *syntax.DotExpr:
		return attribute(of(e.X), e.Name.Name)
	case *syntax.CallExpr:
		if fn := of(e.Fn); fn.fn != nil && fn.fn.IsFunction() {
			return value{kind: fn.fn.Returns}
		}
	case *syntax.ParenExpr:
		return of(e.X)
	case *syntax.CondExpr:
		return of(e.True)
	case *syntax.Literal:
		if e.Token == syntax.STRING {
			return value{kind: "str"}
		}
	case *syntax.ListExpr:
		return value{kind: "list"}
	case *syntax.DictExpr:
		return value{kind: "dict"}
	case *syntax.Comprehension:
		if e.Curly {
			return value{kind: "dict"}
		}
		return value{kind: "list"}
	case *syntax.BinaryExpr:
		x := of(e.X)
		isFormatting := e.Op == syntax.PERCENT && x.kind == "str"
		if e.Op == syntax.PLUS || e.Op == syntax.PIPE || isFormatting {
			return value{kind: x.kind}
		}
	}
	return value{}
}

// builtin returns what is known of a builtin function or module.
func builtin(name string) value {
	switch fn := tableOf(name); {
	case !builtins.Predeclared().Has(name):
		return value{}
	case fn != nil && fn.IsFunction():
		return value{kind: "function", fn: fn}
	default:
		return value{kind: name, fn: fn}
	}
}

// known returns what is known of a variable's value.
func (v variable) known(depth int) value {
	origin, ok := v.origin()
	if !ok {
		return value{}
	}
	d := origin.doc
	switch {
	case origin.def != nil:
		return value{kind: "function", fn: d.tableOf(origin.def)}
	case origin.param != nil && origin.index == 0 && origin.value == nil:
		return value{kind: firstParam(d, origin.param)}
	case origin.value == nil:
		return value{}
	}
	return d.valueOf(origin.value, d.offset(syntax.Start(origin.value)), depth)
}

// firstParam returns the type of a function's first parameter: "t" for tests, "r" for
// strategies, "s" for scaling policies, or else "".
func firstParam(d *Doc, def *syntax.DefStmt) string {
	id, _ := def.Params[0].(*syntax.Ident)
	switch {
	case strings.HasSuffix(filepath.Base(d.Path), "_test.star") && strings.HasPrefix(def.Name.Name, "test_"):
		return "t"
	case id != nil && (id.Name == "r" || id.Name == "s"):
		return id.Name
	}
	return ""
}

// attribute returns what is known of an attribute of a value.
func attribute(of value, name string) value {
	fn := builtins.Attribute(of.kind, name)
	if of.kind == "t" {
		fn = tableOf("t." + name)
	}
	switch {
	case of.kind == "" || fn == nil:
		return value{}
	case fn.IsFunction():
		return value{kind: "function", fn: fn}
	case fn.Returns == "struct": // r.new and r.old
		return value{kind: of.kind + "." + name, fn: fn}
	}
	return value{kind: fn.Returns, fn: fn}
}

// tableOf returns the table of a builtin or of a function of t, or nil.
func tableOf(name string) *builtins.Func {
	if f := builtins.Lookup(name); f != nil || !strings.HasPrefix(name, "t.") {
		return f
	}
	all := playtest.Funcs()
	if i := slices.IndexFunc(all, func(f *builtins.Func) bool { return f.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// attributes returns the names that may follow a dot after a value.
func attributes(of value) []string {
	if of.kind != "t" {
		return builtins.Attributes(of.kind)
	}
	var names []string
	for _, f := range playtest.Funcs() {
		names = append(names, strings.TrimPrefix(f.Name, "t."))
	}
	return names
}
