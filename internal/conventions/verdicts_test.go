package conventions

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// judges lists the packages that, with those below them, may work out how a service is doing. None of them is a view.
var judges = []string{"engine/verdict", "engine/control", "engine/simulate"}

// mixedFields are the fields of engine/api that mix health and change. They remain for clients of earlier releases.
var mixedFields = []string{
	"ServiceStatus.State", "ServiceStatus.Converged", "ServiceStatus.Failed",
	"StackStatus.Converged", "StackStatus.Failed",
}

// servingCounts are the fields that a view may print, but not draw conclusions from.
var servingCounts = []string{"ServiceStatus.Ready", "HealthVerdict.Serving"}

// All views give the same answer to "is it up?", because none of them works it out.
func TestViewsOnlyShowVerdicts(t *testing.T) {
	all := slices.DeleteFunc(files(t), func(f file) bool { return f.test })
	checker := newFieldChecker(compiled(t), all)
	for _, f := range all {
		isBelow := func(pkg string) bool { return strings.HasPrefix(f.name, pkg+"/") }
		if slices.ContainsFunc(judges, isBelow) {
			continue
		}
		for _, fault := range checker.derivations(f) {
			t.Errorf("%s: use verdict.OfService or verdict.OfStack", fault)
		}
	}
}

func TestDerivationsAreFound(t *testing.T) {
	const head = `package p
		import ("connectrpc.com/connect"; "orch/engine/api")
		func f(s *api.ServiceStatus, r *connect.Response[api.StackStatus], row struct{ *api.ServiceStatus }) {`
	libraries := compiled(t)
	for code, want := range map[string]int{
		`_ = s.Converged || s.GetFailed()`:          2,
		`_ = r.Msg.Failed`:                          1,
		`_ = r.Msg.Services[0].State`:               1,
		`_ = row.State`:                             1,
		`_ = (*api.StackStatus).GetConverged`:       1,
		`_ = s.Ready < s.Want`:                      1,
		`_ = 0 == int(s.GetReady())`:                1,
		`_ = s.Want - s.Health.Serving`:             1,
		`ready := s.Ready; _ = ready >= s.Want`:     1,
		`print(s.Ready, s.Want, s.Health.State)`:    0,
		`_ = new(api.TaskStatus).State`:             0,
		`_ = &api.StackStatus{Failed: s.Want == 0}`: 0,
	} {
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, "", head+code+"}", 0)
		require.NoError(t, err)
		f := file{pkg: "p", tree: tree, set: set}
		require.Len(t, newFieldChecker(libraries, []file{f}).derivations(f), want, code)
	}
}

// fieldChecker finds out which fields of the API the source files use. That is much faster than compiling them.
type fieldChecker struct {
	libraries types.Importer
	set       *token.FileSet
	trees     map[string][]*ast.File
	packages  map[string]*types.Package
	info      types.Info
}

func newFieldChecker(libraries types.Importer, all []file) *fieldChecker {
	c := &fieldChecker{
		libraries: libraries, set: all[0].set, trees: map[string][]*ast.File{}, packages: map[string]*types.Package{},
		info: types.Info{Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}},
	}
	for _, f := range all {
		if f.pkg != "engine/api" { // its generated files aren't parsed
			c.trees["orch/"+f.pkg] = append(c.trees["orch/"+f.pkg], f.tree)
		}
	}
	for path := range c.trees {
		_, _ = c.Import(path) // it has files
	}
	return c
}

// Import implements types.Importer. It ignores errors, since files for all platforms are checked together, and the
// libraries that no status passes through are missing.
func (c *fieldChecker) Import(path string) (*types.Package, error) {
	if c.trees[path] == nil {
		return c.libraries.Import(path)
	}
	if c.packages[path] == nil {
		config := types.Config{Importer: c, Error: func(error) {}}
		c.packages[path], _ = config.Check(path, c.set, c.trees[path], &c.info)
	}
	return c.packages[path], nil
}

// derivations returns the places where a file works out health or change by itself.
func (c *fieldChecker) derivations(f file) (faults []string) {
	report := func(e ast.Expr, verb string) {
		line := c.set.Position(e.Pos()).Line
		faults = append(faults, fmt.Sprintf("%s:%d %s %s", f.name, line, verb, types.ExprString(e)))
	}
	comparisons := []token.Token{token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ, token.SUB}
	copies := map[types.Object]bool{} // the variables that were assigned a count
	ast.Inspect(f.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if c.isAmong(n.Sel, mixedFields) {
				report(n, "uses")
			}
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if name, ok := n.Lhs[i].(*ast.Ident); ok && c.isCount(value, copies) {
					copies[c.info.ObjectOf(name)] = true
				}
			}
		case *ast.BinaryExpr:
			if slices.Contains(comparisons, n.Op) && (c.isCount(n.X, copies) || c.isCount(n.Y, copies)) {
				report(n, "computes")
			}
		}
		return true
	})
	return faults
}

// isCount reports whether an expression is one of the servingCounts, or a copy of one.
func (c *fieldChecker) isCount(e ast.Expr, copies map[types.Object]bool) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return c.info.Uses[e] != nil && copies[c.info.Uses[e]]
	case *ast.SelectorExpr:
		return c.isAmong(e.Sel, servingCounts)
	case *ast.CallExpr:
		name, _ := e.Fun.(*ast.Ident)
		if _, isConversion := c.info.Uses[name].(*types.TypeName); isConversion {
			return c.isCount(e.Args[0], copies)
		}
		return c.isCount(e.Fun, copies)
	}
	return false
}

// isAmong reports whether a name refers to one of some fields of engine/api, or to its getter.
func (c *fieldChecker) isAmong(name *ast.Ident, fields []string) bool {
	used := c.info.Uses[name]
	if used == nil || used.Pkg() == nil || used.Pkg().Path() != "orch/engine/api" {
		return false
	}
	return slices.ContainsFunc(fields, func(field string) bool {
		message, hasName := strings.CutSuffix(field, "."+strings.TrimPrefix(name.Name, "Get"))
		if !hasName {
			return false
		}
		member, _, _ := types.LookupFieldOrMethod(used.Pkg().Scope().Lookup(message).Type(), true, nil, name.Name)
		return member == used
	})
}
