package conventions

import (
	"go/ast"
	"go/types"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every command and every child process of orch runs the initializers of all its packages.
func TestNoExpressionIsCompiledAtStartup(t *testing.T) {
	listed, err := exec.Command("go", "list", "-deps", "orch/cmd/orch").Output()
	require.NoError(t, err)
	linked := strings.Fields(string(listed))
	for _, f := range files(t) {
		if f.test || !slices.Contains(linked, "orch/"+f.pkg) {
			continue
		}
		ast.Inspect(f.tree, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl, *ast.FuncLit:
				return false
			case *ast.CallExpr:
				if types.ExprString(node.Fun) == "regexp.MustCompile" {
					t.Errorf("%s: use lazyregexp.New for a package-level variable", f.set.Position(node.Pos()))
				}
			}
			return true
		})
	}
}
