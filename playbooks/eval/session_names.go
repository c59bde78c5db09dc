package eval

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/builtins"
)

// declarations returns statements that declare the variables of the session with
// values of the same types, for completions: package analysis reads them like a
// playbook, and needs no more than types, parameters and documentation.
func (s *session) declarations() string {
	var b strings.Builder
	for _, name := range s.globals.Keys() {
		v := s.globals[name]
		isHidden := strings.Contains(name, " ") // such a name, like that of the builtin shown, can't be typed
		if isHidden || v == builtins.Predeclared()[name] {
			continue
		}
		if fn, ok := v.(*starlark.Function); ok {
			fmt.Fprintf(&b, "def %s(%s):\n    %q\n", name, strings.Join(parametersOf(fn), ", "), fn.Doc())
			continue
		}
		fmt.Fprintf(&b, "%s = %s\n", name, exampleOfType(v))
	}
	return b.String()
}

// exampleOfType returns an expression with a value of the same type.
func exampleOfType(v starlark.Value) string {
	if d := builtins.DeclarationOf(v); d != nil {
		return d.Func.Name + "()"
	}
	switch v.(type) {
	case starlark.String:
		return `""`
	case starlark.Int:
		return "0"
	case starlark.Bool:
		return "False"
	case *starlark.List:
		return "[]"
	case *starlark.Dict:
		return "{}"
	}
	return "None"
}

// parametersOf returns the parameters of a function as its definition has them.
func parametersOf(fn *starlark.Function) []string {
	n := fn.NumParams()
	var tail []string
	if fn.HasKwargs() {
		n--
		name, _ := fn.Param(n)
		tail = []string{"**" + name}
	}
	if fn.HasVarargs() {
		n--
		name, _ := fn.Param(n)
		tail = slices.Insert(tail, 0, "*"+name)
	}
	var all []string
	for i := range n {
		name, _ := fn.Param(i)
		if value := fn.ParamDefault(i); value != nil {
			name += " = " + exampleOfType(value)
		}
		all = append(all, name)
	}
	return append(all, tail...)
}
