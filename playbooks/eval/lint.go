package eval

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/syntax"

	"orch/internal/sizelimit"
	"orch/playbooks/packages"
)

// Lint returns warnings about suspicious code in a playbook or module, which it
// doesn't evaluate. The rules:
//
//	unused-value     a service, job, network, volume, secret or config that is never used
//	unused-variable  a local variable that is never read; _x is exempt
//	param-doc        a param without doc
//	load             a loaded name that is never used
//	load-on-top      a load after other statements
//	no-effect        an expression whose value is not used
//	unreachable      a statement after return, break, continue or fail()
//	max-attempts     a restart() whose window is too short for its max_attempts
//	attribute        an attribute that a module such as health doesn't have
//	parameter        a parameter that a builtin doesn't have
//	result           a strategy that ignores whether r.wait_healthy or a similar call failed
//
// A comment `# lint: ignore RULE` at the end of a line disables a rule there.
func Lint(path string) ([]Diagnostic, error) {
	text, err := sizelimit.Text.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return LintText(path, text)
}

// LintText is like Lint, for text that isn't on disk. name is for errors, which are
// *Error.
func LintText(name string, text []byte) ([]Diagnostic, error) {
	if filepath.Base(name) == packages.FileName {
		return nil, lintPackages(name, text)
	}
	f, err := Tree(name, text)
	if err != nil {
		return nil, err
	}
	all := append(unusedValues(f), undocumentedParams(f)...)
	all = append(all, lintLoads(f)...)
	all = append(all, lintBlock(f.Stmts)...)
	syntax.Walk(f, func(n syntax.Node) bool {
		if n != nil {
			all = append(all, lintNames(n)...)
		}
		switch n := n.(type) {
		case *syntax.DefStmt:
			all = append(append(all, unusedLocals(n)...), strategyCalls(n)...)
		case *syntax.CallExpr:
			all = append(all, lintMaxAttempts(n)...)
		}
		return true
	})
	lines := strings.Split(string(textOf(text)), "\n")
	kept := slices.DeleteFunc(all, func(d Diagnostic) bool {
		return d.Line != 0 && d.Line <= len(lines) && strings.Contains(lines[d.Line-1], "# lint: ignore "+d.Rule)
	})
	return finish(sources{name: text}, kept), nil
}

// lintPackages returns the errors of an orch.mod.star, which is no playbook.
func lintPackages(name string, text []byte) error {
	_, err := packages.Parse(name, text)
	var problems packages.Problems
	if !errors.As(err, &problems) {
		return err
	}
	var all []Diagnostic
	for _, p := range problems {
		all = append(all, Diagnostic{Severity: "error", File: name, Line: p.Line, Col: p.Col, Message: p.Message})
	}
	return newError(sources{name: text}, all)
}

func warning(pos syntax.Position, rule, format string, args ...any) Diagnostic {
	d := at(pos, fmt.Sprintf(format, args...))
	d.Severity, d.Rule = "warning", rule
	return d
}

// declares has the builtins whose values have no effect unless a stack uses them.
var declares = []string{"service", "job", "network", "volume", "secret", "config"}

// unusedValues returns warnings about globals with such a value that are never read.
// Modules without a stack are exempt: others may load their values.
func unusedValues(f *syntax.File) []Diagnostic {
	type value struct {
		id   *syntax.Ident
		kind string
	}
	var values []value
	hasStack := false
	reads := map[string]int{}
	syntax.Walk(f, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Ident:
			reads[n.Name]++
			hasStack = hasStack || n.Name == "stack"
		case *syntax.AssignStmt:
			id, _ := n.LHS.(*syntax.Ident)
			if call := callOf(n.RHS, declares...); id != nil && call != nil {
				values = append(values, value{id, call.Fn.(*syntax.Ident).Name})
			}
		case *syntax.CallExpr: // the name of a keyword isn't a read
			for _, a := range n.Args {
				if id, _ := keyword(a); id != nil {
					reads[id.Name]--
				}
			}
		}
		return true
	})
	var all []Diagnostic
	for _, v := range values {
		isOnlyAssigned := reads[v.id.Name] == 1 // the assignment counts, too
		if hasStack && isOnlyAssigned && !strings.HasPrefix(v.id.Name, "_") {
			all = append(all, warning(v.id.NamePos, "unused-value", "%s %q is never used", v.kind, v.id.Name))
		}
	}
	return all
}

func undocumentedParams(f *syntax.File) []Diagnostic {
	var all []Diagnostic
	eachParam(f, func(call *syntax.CallExpr) {
		if name, ok := literalText(argument(call, "name", 0)); ok && argument(call, "doc", keywordOnly) == nil {
			all = append(all, warning(syntax.Start(call), "param-doc",
				"param %q has no doc, which `orch params` would show", name))
		}
	})
	return all
}
