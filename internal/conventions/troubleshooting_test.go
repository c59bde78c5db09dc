package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The messages that docs/troubleshooting.md quotes are still in the source: each part between two "..." is in a string
// literal. Whoever rewords one changes the page, too.
func TestDocumentedMessages(t *testing.T) {
	source, quoted := programTexts(t), regexp.MustCompile("`([^`]+)`")
	inTable, checked := false, 0
	for i, line := range strings.Split(documents(t)["docs/troubleshooting.md"], "\n") {
		if inTable = strings.HasPrefix(line, "| Message |") || inTable && line != ""; !inTable {
			continue
		}
		for _, m := range quoted.FindAllStringSubmatch(strings.Split(line, "|")[1], -1) {
			checked++
			for part := range strings.SplitSeq(m[1], "...") {
				if !strings.Contains(source, strings.TrimSpace(part)) {
					t.Errorf("docs/troubleshooting.md:%d: no message contains %q", i+1, part)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("docs/troubleshooting.md has no table of messages")
	}
}

// programTexts returns the string literals of the program, without its tests. They are joined without a separator, so
// that a message that spans several literals is whole.
func programTexts(t *testing.T) string {
	var all strings.Builder
	for _, top := range []string{"agent", "engine", "cmd/internal", "cmd/orch"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
					all.WriteString(text)
				}
			}
			return nil
		})
		require.NoError(t, err)
	}
	return all.String()
}
