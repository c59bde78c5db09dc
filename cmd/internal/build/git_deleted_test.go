package build

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeletedFiles(t *testing.T) {
	const add = `echo 1 >'app/ä *.conf'; commit Two; `
	const remove = `rm app/*.conf; `
	for name, c := range map[string]struct {
		script    string
		isDeleted bool
		err       error
	}{
		"committed":         {script: add + remove + "commit Three", isDeleted: true},
		"staged":            {script: add + remove + "git add .", isDeleted: true},
		"unstaged":          {script: add + remove, isDeleted: true},
		"renamed":           {script: add + "mv app/*.conf app/other; commit Three", isDeleted: true},
		"never tracked":     {},
		"ignored since":     {script: add + remove + "echo '*.conf' >.gitignore; commit Three"},
		"an older checkout": {script: add + "git checkout -q HEAD~"},
		"a sparse checkout": {script: add + "git update-index --skip-worktree app/*.conf; " + remove},
		"no repository":     {script: add + remove + "rm -rf .git"},
		"a shallow clone": {
			script: add + remove + "commit Three; git rev-parse HEAD >.git/shallow", err: ErrShallowClone,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(checkout(t, c.script), "app")
			deleted, err := DeletedFiles(t.Context(), dir, []string{"local.yaml", "ä *.conf"})
			require.ErrorIs(t, err, c.err)
			if c.isDeleted {
				require.Equal(t, []string{"ä *.conf"}, deleted)
			} else {
				require.Empty(t, deleted)
			}
		})
	}
}
