package conventions

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// explained methods implement error, fmt.Stringer or starlark.Value.
var explained = []string{"Error", "String", "Type", "Freeze", "Truth", "Hash"}

func TestExportedIdentifiersHaveComments(t *testing.T) {
	for _, f := range files(t) {
		if f.test || strings.Contains(f.name, "testdata") || f.pkg == "engine/api/apiconnect" { // generated
			continue
		}
		for _, d := range f.tree.Decls {
			for _, name := range undocumented(d) {
				t.Errorf("%s: %s has no comment", f.name, name)
			}
		}
	}
}

// undocumented returns the exported names of a declaration that no comment explains: their own, or that of their group.
func undocumented(d ast.Decl) (names []string) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		known := d.Recv != nil && (slices.Contains(explained, d.Name.Name) || internal(d))
		if d.Name.IsExported() && d.Doc == nil && !known {
			names = append(names, d.Name.Name)
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Name.Name)
				}
			case *ast.ValueSpec:
				for _, n := range s.Names {
					if n.IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
						names = append(names, n.Name)
					}
				}
			}
		}
	}
	return names
}

// internal reports whether a method is of an unexported type: it is exported for an interface alone.
func internal(d *ast.FuncDecl) bool {
	t := d.Recv.List[0].Type
	if star, ok := t.(*ast.StarExpr); ok {
		t = star.X
	}
	if index, ok := t.(*ast.IndexExpr); ok {
		t = index.X
	}
	name, ok := t.(*ast.Ident)
	return ok && !name.IsExported()
}
