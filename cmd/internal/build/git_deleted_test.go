package build

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeletedFiles(t *testing.T) {
	const add = `echo 1 >'app/ä *.conf'; commit Two; `
	const remove = `rm app/*.conf; `
	const shallow = "commit Three; git rev-parse HEAD >.git/shallow"
	for name, c := range map[string]struct {
		script    string
		origin    FileOrigin
		isDeleted bool
		err       error
	}{
		"committed":         {script: add + remove + "commit Three", isDeleted: true},
		"staged":            {script: add + remove + "git add .", isDeleted: true},
		"unstaged":          {script: add + remove, isDeleted: true},
		"renamed":           {script: add + "mv app/*.conf app/other; commit Three", isDeleted: true},
		"never tracked":     {},
		"ignored since":     {script: add + remove + "echo '*.conf' >.gitignore; commit Three"},
		"an older checkout": {script: add + "git checkout -q HEAD~", origin: FromCommit},
		"a sparse checkout": {script: add + "git update-index --skip-worktree app/*.conf; " + remove},
		"no repository":     {script: add + remove + "rm -rf .git"},
		"a shallow clone":   {script: add + remove + shallow, err: ErrShallowClone},
		"a shallow clone, after a commit with the file was deployed": {
			script: add + remove + shallow, origin: FromCommit, isDeleted: true, err: ErrShallowClone,
		},
		"a shallow clone that ignores it": {
			script: add + remove + "echo '*.conf' >.gitignore; " + shallow, origin: FromCommit, err: ErrShallowClone,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(checkout(t, c.script), "app")
			missing := map[string]FileOrigin{"local.yaml": UnknownOrigin, "ä *.conf": c.origin}
			deleted, err := DeletedFiles(t.Context(), dir, missing)
			require.ErrorIs(t, err, c.err)
			if c.isDeleted {
				require.Equal(t, []string{"ä *.conf"}, deleted)
			} else {
				require.Empty(t, deleted)
			}
		})
	}
}

func TestTrackedFiles(t *testing.T) {
	dir := checkout(t, "touch app/local.yaml; mkdir -p .git/info; echo local.yaml >.git/info/exclude")
	tracked, err := TrackedFiles(t.Context(), filepath.Join(dir, "app"))
	require.NoError(t, err)
	require.Equal(t, []string{".dockerignore", "Dockerfile"}, tracked)
}
