package conventions

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// ownLoops lists the files of commands that may repeat something on a timer, with the reason.
var ownLoops = map[string]string{
	"cmd/internal/bootstrap/packages.go": "it retries a command while the package manager is locked",
	"cmd/internal/clients/daemon.go":     "it connects to a daemon that is starting",
	"cmd/internal/clients/retry.go":      "it retries one request",
	"cmd/internal/local/daemon.go":       "it watches a child process start",
	"cmd/orch/cluster/audit.go":          "it follows the audit log, and has no goal",
	"cmd/orch/language/test_watch.go":    "it follows files, and has no goal",
	"cmd/orch/manage/top_screen.go":      "it repaints a screen, and has no goal",
}

// Commands wait with cmd/internal/wait, so that timeouts, interrupts and lost connections work alike in all of them.
func TestCommandsWaitInOneLoop(t *testing.T) {
	shared := []string{
		"cmd/internal/bootstrap", "cmd/internal/cli", "cmd/internal/clients", "cmd/internal/local",
		"cmd/internal/render",
	}
	for _, f := range files(t) {
		isOfCommands := strings.HasPrefix(f.pkg, "cmd/orch") || slices.Contains(shared, f.pkg)
		if f.test || !isOfCommands || ownLoops[f.name] != "" {
			continue
		}
		ast.PreorderStack(f.tree, nil, func(n ast.Node, parents []ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && pacesLoop(call, parents) {
				t.Errorf("%s: a private wait loop: use package cmd/internal/wait", f.set.Position(call.Pos()))
			}
			return true
		})
	}
}

// pacesLoop reports whether a call starts a ticker, or pauses inside a loop.
func pacesLoop(call *ast.CallExpr, parents []ast.Node) bool {
	switch types.ExprString(call.Fun) {
	case "time.NewTicker", "time.Tick":
		return true
	case "time.Sleep", "time.After", "wake.Sleep":
		return slices.ContainsFunc(parents, isLoop)
	}
	return false
}

func isLoop(n ast.Node) bool {
	switch n.(type) {
	case *ast.ForStmt, *ast.RangeStmt:
		return true
	}
	return false
}
