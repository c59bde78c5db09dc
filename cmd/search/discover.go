package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// goPackage is a part of what `go list` prints.
type goPackage struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string
}

// discover returns the properties with matching names in some packages, by default in all.
func discover(patterns []string, only *regexp.Regexp) ([]*property, error) {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	list := exec.Command("go", "list", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles", "--")
	var stderr bytes.Buffer
	list.Args, list.Stderr = append(list.Args, patterns...), &stderr
	listed, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the packages: %w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	var all []*property
	for d := json.NewDecoder(bytes.NewReader(listed)); d.More(); {
		var pkg goPackage
		if err := d.Decode(&pkg); err != nil {
			return nil, fmt.Errorf("cannot list the packages: %w", err)
		}
		code := testCode{users: map[string][]string{}}
		for _, name := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
			if err := code.read(filepath.Join(pkg.Dir, name)); err != nil {
				return nil, err
			}
		}
		random := code.reaching("rapid.Check", "rapid.MakeCheck", "testseed.Rand")
		simulated := code.reaching("simulate.", "simtest.")
		for _, name := range code.tests {
			if random[name] && only.MatchString(name) {
				all = append(all, &property{pkg: pkg, name: name, scope: scopeOf(name, simulated[name])})
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no property matches: check -run and the packages")
	}
	return all, nil
}

func scopeOf(test string, isSimulated bool) scope {
	switch {
	case test == "TestEveryRuleHolds", test == "TestAdviceWorks":
		return wholeProduct
	case isSimulated:
		return simulatedEngine
	default:
		return onePackage
	}
}

// testCode records which names the declarations in a package's test files mention. It knows no types or scopes, so it
// may take an ordinary test for a property, which only costs time.
type testCode struct {
	tests []string
	users map[string][]string // by "name", by "package.Name", and by "package." for any name of an import
}

func (c *testCode) read(name string) error {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	imports := map[string]string{}
	for _, i := range file.Imports {
		if base := path.Base(strings.Trim(i.Path.Value, `"`)); i.Name == nil {
			imports[base] = base
		} else {
			imports[i.Name.Name] = base
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if name := n.Name.Name; n.Recv == nil && strings.HasPrefix(name, "Test") && name != "TestMain" {
				c.tests = append(c.tests, name)
			}
			c.add(n.Name.Name, n, imports)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				c.add(name.Name, n, imports)
			}
		default:
			return true
		}
		return false
	})
	return nil
}

func (c *testCode) add(user string, declaration ast.Node, imports map[string]string) {
	uses := func(name string) { c.users[name] = append(c.users[name], user) }
	for n := range ast.Preorder(declaration) {
		switch n := n.(type) {
		case *ast.Ident:
			uses(n.Name)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && imports[x.Name] != "" {
				uses(imports[x.Name] + ".")
				uses(imports[x.Name] + "." + n.Sel.Name)
			}
		}
	}
}

// reaching returns the declarations that mention one of the names, directly or through others.
func (c *testCode) reaching(names ...string) map[string]bool {
	found := map[string]bool{}
	for ; len(names) > 0; names = names[1:] {
		if !found[names[0]] {
			found[names[0]] = true
			names = append(names, c.users[names[0]]...)
		}
	}
	return found
}
