package conventions

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// values are the constants of a package for what a field may hold, by the names of such fields in lower case without
// underscores.
type values struct {
	byField map[string][]string // the values in a list "a | b | c" of the field's comment
	groups  [][]constant        // a const block each
}

type constant struct{ name, value string }

var list = regexp.MustCompile(`^(?:[^|]*[:;,] )?([a-z][a-z_0-9 -]*(?: \| [a-z][a-z_0-9 -]*)+)`)

// listed returns the values that a field's comment lists, or nil if it lists none.
func listed(comment string) []string {
	m := list.FindStringSubmatch(comment)
	if m == nil {
		return nil
	}
	all := strings.Split(m[1], " | ")
	for i, v := range all {
		v, _, _ = strings.Cut(v, " (")
		all[i] = strings.TrimSpace(v)
	}
	return all
}

func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// knownValues reads the lists in engine/api's .proto files and the constants of its Go files.
func knownValues(t *testing.T) values {
	v := values{byField: map[string][]string{}}
	protos, _ := filepath.Glob(root + "/engine/api/*.proto")
	field := regexp.MustCompile(`^\s*(?:repeated )?string (\w+) = \d+(?: \[.*?\])?;(?:\s*// (.*))?`)
	for _, file := range protos {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		above := "" // the comment above a field, whose list is too long to stand behind it
		for line := range strings.Lines(string(text)) {
			if comment, is := strings.CutPrefix(strings.TrimSpace(line), "// "); is {
				above = strings.TrimPrefix(above+" "+comment, " ")
				continue
			}
			if m := field.FindStringSubmatch(line); m != nil {
				v.byField[plain(m[1])] = append(v.byField[plain(m[1])], listed(cmp.Or(m[2], above))...)
			}
			above = ""
		}
	}
	f, err := parser.ParseFile(token.NewFileSet(), root+"/engine/api/values.go", nil, 0)
	require.NoError(t, err)
	for _, d := range f.Decls {
		var group []constant
		for _, s := range d.(*ast.GenDecl).Specs {
			c := s.(*ast.ValueSpec)
			value, err := strconv.Unquote(c.Values[0].(*ast.BasicLit).Value)
			require.NoError(t, err)
			group = append(group, constant{c.Names[0].Name, value})
		}
		v.groups = append(v.groups, group)
	}
	return v
}

// Each list of values in a .proto file has its constants, in one block.
func TestValues(t *testing.T) {
	known := knownValues(t)
	for field, all := range known.byField {
		for _, value := range all {
			if !slices.ContainsFunc(known.groups, func(g []constant) bool {
				return slices.ContainsFunc(g, func(c constant) bool { return c.value == value })
			}) {
				t.Errorf("engine/api/values.go has no constant for %q of field %s", value, field)
			}
		}
	}
}

// No code compares such a field, or a variable named like one, with a literal; and a switch over one names all of its
// values, or has a default.
func TestValuesAreNamed(t *testing.T) {
	known := knownValues(t)
	for _, top := range []string{"agent", "builtins", "cmd", "engine", "internal", "playbooks"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				strings.HasSuffix(path, ".pb.go") || strings.Contains(path, "testdata") {
				return err
			}
			files := token.NewFileSet()
			f, err := parser.ParseFile(files, path, nil, 0)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool {
				for _, p := range known.problems(n) {
					t.Errorf("%s: %s", strings.TrimPrefix(files.Position(n.Pos()).String(), root+"/"), p)
				}
				return true
			})
			return nil
		})
		require.NoError(t, err)
	}
}

func (v values) problems(n ast.Node) (all []string) {
	compare := func(field, with ast.Expr) {
		b, ok := with.(*ast.BasicLit)
		if !ok || b.Kind != token.STRING {
			return
		}
		value, err := strconv.Unquote(b.Value)
		if err == nil && slices.Contains(v.byField[nameOf(field)], value) {
			all = append(all, "the literal "+b.Value+" has a constant in engine/api/values.go")
		}
	}
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.EQL || n.Op == token.NEQ {
			compare(n.X, n.Y)
			compare(n.Y, n.X)
		}
	case *ast.SwitchStmt:
		if n.Tag == nil {
			return nil
		}
		var cases []string
		complete := false
		for _, c := range n.Body.List {
			complete = complete || c.(*ast.CaseClause).List == nil
			for _, e := range c.(*ast.CaseClause).List {
				compare(n.Tag, e)
				if s, ok := e.(*ast.SelectorExpr); ok {
					cases = append(cases, s.Sel.Name)
				}
			}
		}
		if !complete {
			all = append(all, v.missing(cases)...)
		}
	}
	return all
}

// missing returns a problem for each constant that a switch without a default leaves out.
func (v values) missing(cases []string) (all []string) {
	for _, g := range v.groups {
		if !slices.ContainsFunc(g, func(c constant) bool { return slices.Contains(cases, c.name) }) {
			continue
		}
		for _, c := range g {
			if !slices.Contains(cases, c.name) {
				all = append(all, "the switch has neither a case for api."+c.name+" nor a default")
			}
		}
	}
	return all
}

// nameOf returns the name of a field, of a getter's field or of a variable, or "" for another expression.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return plain(e.Sel.Name)
	case *ast.Ident:
		return plain(e.Name)
	case *ast.CallExpr:
		if s, ok := e.Fun.(*ast.SelectorExpr); ok && len(e.Args) == 0 {
			return plain(strings.TrimPrefix(s.Sel.Name, "Get"))
		}
	}
	return ""
}
