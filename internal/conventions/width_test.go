package conventions

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// widest is how many columns a line of source has at most; a tab counts 4.
const widest = 120

// TestWidth reads all sources that people write. Test data and generated code are as they are.
func TestWidth(t *testing.T) {
	sources := map[string]bool{".go": true, ".proto": true, ".star": true, ".sh": true}
	for _, top := range []string{"agent", "builtins", "cmd", "engine", "internal", "playbooks"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !sources[filepath.Ext(path)] || strings.Contains(path, "testdata") {
				return err
			}
			text, err := os.ReadFile(path)
			if err != nil || strings.Contains(string(text[:min(len(text), 1000)]), "DO NOT EDIT") {
				return err
			}
			n := 0
			for line := range strings.Lines(string(text)) {
				n++
				line = strings.ReplaceAll(strings.TrimRight(line, "\n"), "\t", "    ")
				if wide := utf8.RuneCountInString(line); wide > widest {
					t.Errorf("%s:%d has %d columns, more than %d", strings.TrimPrefix(path, root+"/"), n, wide, widest)
				}
			}
			return nil
		})
		require.NoError(t, err)
	}
}
