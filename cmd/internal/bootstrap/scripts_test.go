package bootstrap

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/internal/testneed"
)

// TestShellcheck checks all shell scripts of the repository: *.sh and those in .ci.
func TestShellcheck(t *testing.T) {
	testneed.Time(t)
	testneed.Programs(t, "shellcheck")
	root := filepath.Join("..", "..", "..")
	var scripts []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		isCIScript := filepath.Base(filepath.Dir(path)) == ".ci" && filepath.Ext(path) == ""
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin"}, d.Name()):
			return fs.SkipDir
		case !d.IsDir() && (strings.HasSuffix(path, ".sh") || isCIScript):
			scripts = append(scripts, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(scripts) < 10 {
		t.Fatalf("only %q were found", scripts)
	}
	if out, err := exec.Command("shellcheck", scripts...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
