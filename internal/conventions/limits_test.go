package conventions

import (
	"fmt"
	"go/ast"
	goconstant "go/constant"
	"go/token"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	// limitRow matches a row of docs/reference/limits.md: its value, and the constants that a comment names.
	limitRow = regexp.MustCompile(`^\|[^|]+\| ([^|]+) \|.*<!-- ([\w/. ]+) --> \|$`)
	// limitName matches the names that limits have.
	limitName = regexp.MustCompile(`^(Default)?([mM]ax|[mM]ost|[lL]ongest|[lL]argest)([A-Z]|$)|[a-z](Max|Limit)$`)
	// alwaysLimit matches the constants that count wherever they are used: exported maxima, and the size of histories.
	alwaysLimit = regexp.MustCompile(`\.(Default)?Max[A-Z]|^engine/state\.kept[A-Z]`)
	// refusing matches the functions that make errors, and limiting those that take a maximum.
	refusing = regexp.MustCompile(`^([eE]rrorf|New|NewError|invalid|problem|refuse|refusal|mistake|broken|atMost)$`)
	limiting = regexp.MustCompile(`^(MaxBytesReader|WithReadMaxBytes|intKind)$`)
	// errorName matches the names of errors, and refusalText their usual words.
	errorName   = regexp.MustCompile(`^[eE]rr[A-Z]|^TooMany`)
	refusalText = regexp.MustCompile(`(more|longer|larger) than|at most|too (many|long|large|deep)`)
)

// notProduct lists the folders whose limits no user meets.
var notProduct = []string{
	"cmd/bench", "cmd/demo", "cmd/e2e", "/test", "simtest", "runtimetest", "registrytest", "looptest",
}

// Each row of the table of limits has the value of the constants that it names, and each constant by which the code
// refuses something has a row. A limit that only guards against faults of orch itself says so instead, with "not a
// user's limit" in its comment.
func TestLimitsAreDocumented(t *testing.T) {
	code := checkSources(files(t))
	text, err := os.ReadFile(root + "/docs/reference/limits.md")
	require.NoError(t, err)
	listed := map[string]bool{}
	for i, line := range strings.Split(string(text), "\n") {
		if !strings.HasPrefix(line, "|") || strings.HasPrefix(line, "|--") || strings.HasPrefix(line, "| Limit |") ||
			strings.HasSuffix(line, "** | | |") {
			continue
		}
		row := limitRow.FindStringSubmatch(line)
		if row == nil {
			t.Errorf("docs/reference/limits.md:%d: the row must end with its constants, as in %s", i+1,
				"<!-- engine/spec.MaxTasks -->")
			continue
		}
		documented, err := parseLimit(row[1])
		if err != nil {
			t.Errorf("docs/reference/limits.md:%d: %v", i+1, err)
			continue
		}
		for _, name := range strings.Fields(row[2]) {
			listed[name] = true
			if value, ok := code.values[name]; !ok {
				t.Errorf("docs/reference/limits.md:%d: there is no constant %s", i+1, name)
			} else if value != documented {
				t.Errorf("docs/reference/limits.md:%d: %s is %d, but the row says %s", i+1, name, value, row[1])
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(code.limits)) {
		if !listed[name] {
			t.Errorf("%s: %s is a limit: add a row to docs/reference/limits.md, "+
				"or write \"not a user's limit\" in its comment", code.limits[name], name)
		}
	}
	for _, at := range code.unnamed {
		t.Errorf("%s: a limit is a bare number: make it a constant, and add a row to docs/reference/limits.md", at)
	}
}

// parseLimit returns the number in a text such as "1,000", "16 MiB" or "10 s"; a time is in nanoseconds.
func parseLimit(text string) (int64, error) {
	units := map[string]float64{
		"": 1, "bytes": 1, "characters": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "CPUs": 1000,
		"ms": float64(time.Millisecond), "s": float64(time.Second), "days": float64(24 * time.Hour),
	}
	number, unit, _ := strings.Cut(strings.ReplaceAll(text, ",", ""), " ")
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || units[unit] == 0 {
		return 0, fmt.Errorf("%q is not a number with a known unit", text)
	}
	return int64(n * units[unit]), nil
}

// Commands don't read what users supply without a limit.
func TestCommandsReadWithinLimits(t *testing.T) {
	for _, f := range files(t) {
		if f.test || !strings.HasPrefix(f.pkg, "cmd/orch") {
			continue
		}
		ast.Inspect(f.tree, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			name, isLimited := types.ExprString(call.Fun), strings.Contains(types.ExprString(call), "Limit")
			if name == "os.ReadFile" || name == "io.ReadAll" && !isLimited {
				t.Errorf("%s: %s has no limit: use package sizelimit", f.set.Position(call.Pos()), name)
			}
			return true
		})
	}
}

// sources has the constants of the product, by names such as "engine/spec.MaxTasks".
type sources struct {
	values  map[string]int64
	limits  map[string]token.Position // those by which something is refused, and where
	unnamed []token.Position          // where a length is refused by a number without a name

	files    map[string][]*ast.File
	set      *token.FileSet
	packages map[string]*types.Package
	info     types.Info
}

func checkSources(all []file) *sources {
	s := &sources{
		values: map[string]int64{}, limits: map[string]token.Position{}, files: map[string][]*ast.File{},
		set: all[0].set, packages: map[string]*types.Package{"time": timePackage()},
		info: types.Info{Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}},
	}
	all = slices.DeleteFunc(all, func(f file) bool {
		return f.test || slices.ContainsFunc(notProduct, func(dir string) bool { return strings.Contains(f.name, dir) })
	})
	for _, f := range all {
		s.files["orch/"+f.pkg] = append(s.files["orch/"+f.pkg], f.tree)
	}
	for path := range s.files {
		_, _ = s.Import(path) // it has files
	}
	for _, f := range all {
		ast.Inspect(f.tree, s.findLimits)
	}
	for _, f := range all {
		ast.Inspect(f.tree, s.findValues)
	}
	return s
}

// Import implements types.Importer for the product's packages. Constants need no others, so errors are ignored.
func (s *sources) Import(path string) (*types.Package, error) {
	if s.packages[path] == nil {
		if s.files[path] == nil {
			return nil, os.ErrNotExist
		}
		config := types.Config{Importer: s, Error: func(error) {}}
		s.packages[path], _ = config.Check(path, s.set, s.files[path], &s.info)
	}
	return s.packages[path], nil
}

// timePackage returns as much of package time as the documented limits need.
func timePackage() *types.Package {
	p := types.NewPackage("time", "time")
	duration := types.NewNamed(types.NewTypeName(token.NoPos, p, "Duration", nil), types.Typ[types.Int64], nil)
	for name, d := range map[string]time.Duration{
		"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute, "Hour": time.Hour,
	} {
		p.Scope().Insert(types.NewConst(token.NoPos, p, name, duration, goconstant.MakeInt64(int64(d))))
	}
	p.MarkComplete()
	return p
}

func constantName(c types.Object) string {
	return strings.TrimPrefix(c.Pkg().Path(), "orch/") + "." + c.Name()
}

// findValues records the values of constants, and forgets the limits that their comments exempt.
func (s *sources) findValues(n ast.Node) bool {
	decl, ok := n.(*ast.GenDecl)
	if !ok || decl.Tok != token.CONST {
		return true
	}
	for _, spec := range decl.Specs {
		spec := spec.(*ast.ValueSpec)
		comment := strings.Join(strings.Fields(decl.Doc.Text()+spec.Doc.Text()+spec.Comment.Text()), " ")
		for _, name := range spec.Names {
			c, ok := s.info.Defs[name].(*types.Const)
			if !ok || c.Val().Kind() != goconstant.Int {
				continue
			}
			s.values[constantName(c)], _ = goconstant.Int64Val(c.Val())
			if alwaysLimit.MatchString(constantName(c)) && c.Type().String() != "time.Duration" {
				s.limits[constantName(c)] = s.set.Position(c.Pos())
			}
			if strings.Contains(strings.ToLower(comment), "not a user's limit") {
				delete(s.limits, constantName(c))
			}
		}
	}
	return true
}

// findLimits records the constants that limit a reader, that an error names, or whose test leads to an error.
func (s *sources) findLimits(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		if name := calledName(n); refusing.MatchString(name) || limiting.MatchString(name) {
			s.record(n)
		}
	case *ast.CompositeLit:
		if n.Type != nil && strings.HasSuffix(types.ExprString(n.Type), "Limit") {
			s.record(n)
		}
	case *ast.IfStmt:
		if refuses(n.Body.List) {
			s.record(n.Cond)
		}
	case *ast.CaseClause:
		if refuses(n.Body) {
			for _, condition := range n.List {
				s.record(condition)
			}
		}
	}
	return true
}

func calledName(call *ast.CallExpr) string {
	name := types.ExprString(call.Fun)
	return name[strings.LastIndexByte(name, '.')+1:]
}

// refuses reports whether statements make or name an error, apart from those in nested blocks.
func refuses(statements []ast.Stmt) (found bool) {
	for _, statement := range statements {
		ast.Inspect(statement, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BlockStmt:
				return false
			case *ast.CallExpr:
				found = found || refusing.MatchString(calledName(n))
			case *ast.Ident:
				found = found || errorName.MatchString(n.Name)
			case *ast.BasicLit:
				found = found || refusalText.MatchString(n.Value)
			}
			return true
		})
	}
	return found
}

// record records the limits of size or count in an expression.
func (s *sources) record(e ast.Expr) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			c, ok := s.info.Uses[n].(*types.Const)
			if ok && limitName.MatchString(n.Name) && c.Val().Kind() == goconstant.Int &&
				c.Type().String() != "time.Duration" {
				s.limits[constantName(c)] = s.set.Position(c.Pos())
			}
		case *ast.BinaryExpr:
			number, err := strconv.Atoi(types.ExprString(n.Y))
			if n.Op == token.GTR && strings.HasPrefix(types.ExprString(n.X), "len(") && err == nil && number >= 100 {
				s.unnamed = append(s.unnamed, s.set.Position(n.Pos()))
			}
		}
		return true
	})
}
